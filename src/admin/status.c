/*
 * --status: prints who holds a lock and who waits for it, and then its record. The records of a
 * quorum are combined and printed once, unless --verbose is given.
 */
#include <stdio.h>
#include <stdlib.h>

#include "admin/admin.h"
#include "admin/inspection.h"
#include "admin/print/line.h"
#include "admin/read/merge.h"
#include "admin/read/similar.h"
#include "admin/print/summary.h"
#include "base/log.h"

static void print_holder_details(const struct holder_state *holder)
{
    struct text *line;
    if (holder->holder.kind != HOLDER_OTHER_PROGRAM) {
        line = line_begin_field("command");
        text_add(line, holder->holder.command);
        output_text(line);
        line = line_begin_field("fencing token");
        text_add_int(line, holder->holder.fence);
        output_text(line);
    }
    line = line_begin_field("time left");
    if (holder->left_ms < 0)
        text_add(line, "unlimited, because the key has no expiry; --unlock removes it");
    else
        text_add_duration(line, holder->left_ms);
    if (holder_state_has_lease(holder)) {
        text_add(line, " of ");
        text_add_duration(line, holder->holder.ttl_ms);
    }
    if (holder_state_is_overdue(holder)) {
        text_add(line, "; not renewed for ");
        text_add_duration(line, holder->holder.ttl_ms - holder->left_ms);
        text_add(line, ": the holder has crashed or cannot reach Redis");
    } else if (holder_state_is_running(holder) && !holder_state_is_token(holder) &&
               holder->left_ms > holder->holder.ttl_ms) {
        text_add(line, " of --min-hold; cannot tell whether the holder still renews the lock");
    }
    output_text(line);
}

/* `is_brief`: the details of the holder were printed for another server. */
static void print_state(const char *name, const struct lock_state *state, bool is_brief)
{
    struct text *line;
    if (state->is_paused)
        line_print_pause(name, &state->pause);
    for (size_t i = 0; i < state->holder_count; i++) {
        line_print_holder(name, state, i);
        if (!is_brief || holder_state_is_overdue(&state->holders[i]))
            print_holder_details(&state->holders[i]);
    }
    if (lock_state_unlisted_holders(state) > 0) {
        line = line_begin(name);
        text_addf(line, "and %lld more holders", (long long)lock_state_unlisted_holders(state));
        output_text(line);
    }
    if (!lock_state_is_held(state)) {
        line = line_begin(name);
        text_add(line, "free");
        output_text(line);
    }
    if (state->record.slots_in_use > 1) {
        line = line_begin_field("slots");
        text_addf(line, "%zu of %lld in use", state->holder_count,
                  (long long)state->record.slots_in_use);
        output_text(line);
    }
    line_print_waiters(state, "");
}

static bool is_holder_in(const struct record *records, size_t count, int64_t fence)
{
    for (size_t i = 0; i < count; i++)
        if (fence > 0 && records[i].held_fence == fence)
            return true;
    return false;
}

static void print_lock(const struct inspection *inspection, size_t index)
{
    const struct config *config = inspection->config;
    const struct lock_state *state = inspection->state;
    const char *name = config->names[index];
    struct record *combined = inspection->context;
    if (index > 0 && combined == NULL)
        (void)putchar('\n');
    if (!lock_state_exists(state)) {
        bool is_only = config->names[1] == NULL; /* one search for each name would take too long */
        line_print_unknown(
            name, is_only ? similar_names(inspection->inspector, config->prefix, name) : "");
    } else if (combined == NULL) {
        print_state(name, state, false);
        summary_print(&state->record, config->verbose);
    } else {
        struct record *records = &combined[index * config->server_count];
        print_state(name, state,
                    is_holder_in(records, inspection->index, state->record.held_fence));
        records[inspection->index] = state->record;
    }
}

static int inspect_names(struct inspection *inspection)
{
    const struct config *config = inspection->config;
    const struct lock_state *state = inspection->state;
    bool is_held = false;
    int status = STATUS_OK;
    for (size_t i = 0; config->names[i] != NULL; i++) {
        status = inspection_read(inspection, config->names[i]);
        if (status != STATUS_OK)
            break;
        is_held = is_held || lock_state_is_held(state);
        if (config->json)
            inspection_print_json(inspection, config->names[i]);
        else
            print_lock(inspection, i);
    }
    if (inspection->printed_json)
        inspection_end_json(inspection);
    if (output_finish() != STATUS_OK)
        return STATUS_OS;
    return status == STATUS_OK && is_held ? STATUS_HELD : status;
}

static void print_combined(const struct config *config, const struct record *combined)
{
    for (size_t i = 0; config->names[i] != NULL; i++) {
        struct record sum;
        merge_records(&sum, &combined[i * config->server_count], config->server_count);
        if (!sum.exists)
            continue;
        struct text *line = line_begin(config->names[i]);
        text_add(line, "the record of all servers");
        (void)putchar('\n');
        output_text(line);
        summary_print(&sum, false);
    }
}

/* Prints what the states on all servers mean for the lock: it needs a majority. */
static void print_majority(const struct config *config, const struct tally *tally)
{
    const int status = inspection_majority(config, tally);
    const char *state = status == STATUS_HELD ? "held" : status == STATUS_OK ? "free" : "unknown";
    struct text *line = line_begin(config->names[0]);
    text_addf(line, "%s (held on %d servers, free on %d, unknown on %d)", state, tally->held,
              (int)config->server_count - tally->held - tally->failed, tally->failed);
    (void)putchar('\n');
    output_text(line);
}

int command_status(const struct config *config)
{
    const bool is_quorum_text = config->server_count > 1 && !config->json;
    struct record *combined = NULL; /* for each name and server; NULL: each server prints its own */
    size_t name_count = 1;
    if (config->within_ms > 0)
        return command_status_within(config);
    while (config->names[name_count] != NULL)
        name_count++;
    if (is_quorum_text && !config->verbose)
        combined = calloc(name_count * config->server_count, sizeof(*combined));
    struct tally tally = inspection_servers(config, inspect_names, combined);
    if (combined != NULL)
        print_combined(config, combined);
    free(combined);
    if (is_quorum_text && name_count == 1)
        print_majority(config, &tally);
    return inspection_finish(config, &tally);
}
