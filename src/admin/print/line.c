/*
 * Builds the lines and phrases that describe a lock. Names and values in Redis may contain
 * anything. output_text escapes them.
 */
#include "admin/print/line.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "command/report.h"

#define WAITERS_SHOWN 10 /* in the text; JSON contains all that are listed */

_Static_assert((2 * HOLDER_FIELD_MAX + 64) * WAITERS_SHOWN < OUTPUT_TEXT_MAX,
               "the waiters fit into a line, even with the longest hosts and users");

static struct text *empty_line(void)
{
    static char storage[OUTPUT_TEXT_MAX];
    static struct text line;
    line = TEXT_OVER(storage);
    return &line;
}

struct text *line_begin(const char *name)
{
    struct text *line = empty_line();
    text_addf(line, "%s: ", name);
    return line;
}

struct text *line_begin_field(const char *label)
{
    struct text *line = empty_line();
    text_addf(line, "  %-13s  ", label);
    return line;
}

void line_print_holder(const char *name, const struct lock_state *state, size_t index)
{
    const struct holder_state *holder = &state->holders[index];
    struct lock_blocker blocker = {.holder = holder->holder,
                                   .read_ms = clock_boot_ms(),
                                   .age_ms = holder->age_ms,
                                   .left_ms = holder->left_ms,
                                   .holders = 1,
                                   .failed_status = state->record.last_run_delays_next != 0
                                                        ? state->record.last_run.status
                                                        : -1};
    struct text *line = line_begin(name);
    report_add_holder(line, &blocker);
    if (holder->holder.slot > 0)
        text_addf(line, ", slot %d", holder->holder.slot);
    output_text(line);
}

void line_print_pause(const char *name, const struct holder_state *pause)
{
    struct text *line = line_begin(name);
    report_add_pause(line, &pause->holder, pause->left_ms);
    output_text(line);
}

void line_print_remaining_pause(const char *name, const struct holder_state *pause)
{
    line_print_pause(name, pause);
    (void)puts("the pause remains; --resume ends it");
}

bool line_print_jobs(const char *name, const struct lock_state *state)
{
    bool has_job = false;
    for (size_t i = 0; i < state->holder_count; i++) {
        if (state->holders[i].holder.kind == HOLDER_RESIDUE)
            continue;
        line_print_holder(name, state, i);
        has_job = true;
    }
    return has_job;
}

void line_print_waiters(const struct lock_state *state, const char *ending)
{
    static const char *const modes[] = {"", ", shared", ", slot"};
    size_t shown = state->waiter_count < WAITERS_SHOWN ? state->waiter_count : WAITERS_SHOWN;
    if (state->waiting <= 0)
        return;
    struct text *line = line_begin_field("waiting");
    text_add_int(line, state->waiting);
    for (size_t i = 0; i < shown; i++) {
        const struct waiter_state *waiter = &state->waiters[i];
        text_addf(line, "%s%s (pid %lld, %s%s)", i == 0 ? ": " : ", ", waiter->who.host,
                  (long long)waiter->who.pid, waiter->who.user, modes[waiter->mode]);
    }
    if (shown > 0 && state->waiting > (int64_t)shown)
        text_addf(line, ", and %lld more", (long long)state->waiting - (long long)shown);
    text_add(line, ending);
    output_text(line);
}

void line_print_unknown_waiters(size_t server_count)
{
    if (server_count > 1)
        (void)puts("\nruns that wait with -w will start afterwards; a quorum has no list of them");
}

void line_print_unknown(const char *name, const char *similar)
{
    struct text *line = line_begin(name);
    text_add(line, "free; there is no record of this name");
    output_text(line);
    if (similar[0] == '\0')
        return;
    line = line_begin_field("similar names");
    text_add(line, similar);
    output_text(line);
}

void line_add_time(struct text *line, const struct record *record, int64_t server_ms)
{
    report_add_time(line, server_ms + record->clock_offset_ms, true);
}

void line_add_age(struct text *line, const struct record *record, int64_t server_ms)
{
    text_add_duration(line, record->now_ms - server_ms);
    text_add(line, " ago");
}

void line_add_run_result(struct text *text, const struct run *run)
{
    if (!run_has_report(run)) {
        text_add(text, run->mark == RUN_UNLOCKED ? "unlocked" : "no report");
        return;
    }
    if (run->status < 0)
        text_add(text, "unknown");
    else
        text_add_int(text, run->status);
    if (run->mark == RUN_UNCOUNTED)
        text_add(text, " (not counted)");
}

void line_add_request_result(struct text *text, const struct once_record *once)
{
    static const struct {
        const char *result;
        const char *words;
    } results[] = {{"started", "it started the job"}, {"not started", "the job was not started"},
                   {"held", "the lock was held"},     {"done", "the job was already done"},
                   {"paused", "the job was paused"},  {"exhausted", "the job had no attempt left"}};
    const char *result =
        once->last_refusal != NULL ? once->last_refusal : once->last_request_result;
    for (size_t i = 0; i < sizeof(results) / sizeof(results[0]); i++)
        if (strcmp(result, results[i].result) == 0)
            text_add(text, results[i].words);
}
