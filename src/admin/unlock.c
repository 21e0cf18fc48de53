/*
 * --unlock: shows the holders of a lock, asks for confirmation, and removes exactly these holders.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "admin/admin.h"
#include "admin/inspection.h"
#include "admin/print/line.h"
#include "admin/read/similar.h"
#include "base/clock.h"
#include "base/log.h"

/* What is kept from one server of a quorum to the next. */
struct removal {
    struct holder confirmed; /* the last one that the user has agreed to remove */
    int64_t since_ms;        /* when the first server was asked to remove it; 0: not yet */
    bool needs_confirmation; /* before the first change on any server */
};

/*
 * The server compares the value of each holder. A long value of another program was not stored
 * completely.
 */
static bool is_comparable(const struct lock_state *state)
{
    for (size_t i = 0; i < state->holder_count; i++)
        if (state->holders[i].value_length > HOLDER_VALUE_MAX)
            return false;
    return true;
}

/* Prints what happens to the work of a holder if it is removed. */
static void print_consequence(const struct holder_state *holder)
{
    const struct holder *process = &holder->holder;
    /*
     * a job ends after its next renewal, or if its host cannot reach Redis, at the end of its lease
     */
    int64_t most_ms = holder_state_is_overdue(holder) ? holder->left_ms : process->ttl_ms / 3;
    if (process->kind == HOLDER_GRANTED || process->kind == HOLDER_RESIDUE)
        return; /* nothing is running */
    struct text *line = line_begin_field("if removed");
    if (process->kind == HOLDER_OTHER_PROGRAM) {
        text_add(line,
                 "the other program is not stopped; it is unknown whether it notices the removal");
    } else if (holder_state_is_token(holder)) {
        text_add(line, "the script is not stopped; its token becomes invalid");
    } else {
        text_add(line, "the command may continue for up to ");
        text_add_duration(line, (most_ms + 999) / 1000 * 1000);
        if (!holder_state_is_overdue(holder))
            text_add(line, ", but is usually stopped at once");
    }
    output_text(line);
}

/*
 * With several servers, the user is asked once about the same run, which has a different token on
 * each server.
 */
static bool is_confirmed(const struct inspection *inspection)
{
    const struct removal *removal = inspection->context;
    const struct holder *holder = &inspection->state->holders[0].holder;
    const struct holder *confirmed = &removal->confirmed;
    return inspection->config->force ||
           (inspection->state->holder_count == 1 && confirmed->fence > 0 &&
            holder->fence == confirmed->fence && holder->pid == confirmed->pid &&
            strcmp(holder->stored_host, confirmed->stored_host) == 0);
}

static int confirm(struct inspection *inspection)
{
    struct removal *removal = inspection->context;
    char answer[16];
    if (is_confirmed(inspection))
        return STATUS_OK;
    if (isatty(STDIN_FILENO) != 1) {
        log_error("--unlock asks for confirmation, but stdin is not a terminal; use --force");
        return STATUS_USAGE;
    }
    (void)fputs("Remove the lock? [y/N] ", stdout);
    (void)fflush(stdout);
    if (fgets(answer, sizeof(answer), stdin) == NULL || (answer[0] != 'y' && answer[0] != 'Y')) {
        log_notice("the lock was not removed");
        return STATUS_HELD;
    }
    removal->confirmed = inspection->state->holders[0].holder;
    return STATUS_OK;
}

static void print_waiters(const struct inspection *inspection)
{
    const struct lock_state *state = inspection->state;
    if (inspection->config->done)
        line_print_waiters(state, "; will start afterwards, except with --once");
    else
        line_print_waiters(state, state->is_paused ? "; will start after the pause"
                                                   : "; will start afterwards");
}

/* Shows the holders and asks whether to remove them. */
static int confirm_holders(struct inspection *inspection)
{
    const struct lock_state *state = inspection->state;
    for (size_t i = 0; i < state->holder_count; i++) {
        line_print_holder(inspection->config->name, state, i);
        print_consequence(&state->holders[i]);
    }
    if (lock_state_unlisted_holders(state) > 0)
        (void)printf("and %lld more holders, which are not removed\n",
                     (long long)lock_state_unlisted_holders(state));
    print_waiters(inspection);
    if (is_comparable(state))
        return confirm(inspection);
    log_error("--unlock cannot remove this lock, because its value is too long; if nobody needs "
              "the lock, delete the key with redis-cli, on the same server and database");
    return STATUS_NONSENSE;
}

/*
 * Leaves out the holders that are newer than the first removal: with several servers, the next run
 * may acquire the lock while the old holder is still being removed. Returns true if there is one.
 */
static bool leave_out_new_holders(const struct inspection *inspection)
{
    const struct removal *removal = inspection->context;
    struct lock_state *state = inspection->state;
    int64_t removing_ms = clock_boot_ms() - removal->since_ms;
    size_t kept = 0;
    if (removal->since_ms == 0)
        return false;
    for (size_t i = 0; i < state->holder_count; i++)
        if (state->holders[i].age_ms < 0 || state->holders[i].age_ms > removing_ms)
            state->holders[kept++] = state->holders[i];
    bool is_left_out = kept < state->holder_count;
    state->holding -= (int64_t)(state->holder_count - kept);
    state->holder_count = kept;
    return is_left_out;
}

static int remove_holders(struct inspection *inspection, int64_t *removed)
{
    const struct config *config = inspection->config;
    const struct lock_state *state = inspection->state;
    struct removal *removal = inspection->context;
    _Static_assert(UNLOCK_ARG_COUNT + STATE_LIST_MAX <= SCRIPT_ARGUMENTS_MAX,
                   "all listed holders fit");
    char host[HOLDER_FIELD_MAX + 1];
    int count = UNLOCK_ARG_COUNT; /* the holders follow the named arguments */
    holder_read_host(host);
    struct script_call call = {
        .script = &SCRIPT_UNLOCK,
        .arguments[SCRIPT_ARG_TIME] = script_number(clock_wall_ms()),
        .arguments[UNLOCK_ARG_DONE_HOST] = script_word(config->done ? host : ""),
    };
    for (size_t i = 0; i < state->holder_count; i++) {
        const struct holder_state *holder = &state->holders[i];
        if (holder->value_length <= HOLDER_VALUE_MAX) /* otherwise the value is not complete */
            call.arguments[count++] =
                (struct script_argument){.bytes = holder->value, .length = holder->value_length};
    }
    if (removal->since_ms == 0)
        removal->since_ms = clock_boot_ms();
    return inspection_change(inspection, &call, removed);
}

/*
 * Removes the holders that were read, and no others. No earlier holder can restore its key
 * afterwards. So this is also useful if the lock is free: a command may still be running, although
 * its key was deleted.
 */
static int unlock(struct inspection *inspection)
{
    const struct config *config = inspection->config;
    const struct lock_state *state = inspection->state;
    int64_t removed;
    int status = inspection_read(inspection, config->name);
    if (status != STATUS_OK)
        return status;
    bool has_new_holder = leave_out_new_holders(inspection);
    if (state->holder_count > 0)
        status = confirm_holders(inspection);
    if (status != STATUS_OK)
        return status;
    status = remove_holders(inspection, &removed);
    if (status != STATUS_OK)
        return status;

    if (!lock_state_exists(state))
        line_print_unknown(config->name,
                           similar_names(inspection->inspector, config->prefix, config->name));
    if (state->holder_count > 0)
        (void)puts(removed > 0 ? "removed" : "this holder does not have the lock any more");
    else if (!has_new_holder)
        (void)printf("%s; there is nothing to remove\n",
                     state->is_paused ? "no job is running" : "the lock is free");
    if (has_new_holder)
        (void)puts("a new run has the lock and keeps it");
    if (config->done)
        (void)puts("the job is marked as done");
    if (state->is_paused)
        line_print_remaining_pause(config->name, &state->pause);
    if (state->holder_count == 0)
        print_waiters(inspection);
    if (output_finish() != STATUS_OK)
        return STATUS_OS;
    if (lock_state_unlisted_holders(state) == 0)
        return STATUS_OK;
    log_notice("%lld more holders have not been removed; run --unlock again",
               (long long)lock_state_unlisted_holders(state));
    return STATUS_HELD;
}

/* --- A quorum --------------------------------------------------------------------------------- */

/*
 * A server without a holder is changed without a question, so one with a holder comes first. But if
 * no question is possible, a leftover on a minority must not keep a script from using the others.
 */
static size_t choose_first(const struct config *config, const struct lock_state *const *states,
                           void *context)
{
    struct removal *removal = context;
    const size_t count = config->server_count;
    size_t first = count;
    size_t not_free = 0;
    bool is_removable = false; /* the holders on `first` */
    for (size_t i = 0; i < count; i++) {
        bool is_held = states[i] != NULL && states[i]->holder_count > 0;
        not_free += is_held || states[i] == NULL;
        if (is_held && !is_removable) {
            first = i;
            is_removable = is_comparable(states[i]);
        }
    }
    bool can_ask = is_removable && isatty(STDIN_FILENO) == 1;
    removal->needs_confirmation = first < count && (can_ask || not_free > count / 2);
    return removal->needs_confirmation ? first : 0;
}

/* After the first change, an answer or a refusal applies only to its own server. */
static int unlock_server(struct inspection *inspection)
{
    const struct removal *removal = inspection->context;
    int status = unlock(inspection);
    inspection->decides_for_all =
        removal->since_ms == 0 && (removal->needs_confirmation || status == STATUS_HELD);
    return status;
}

int command_unlock(const struct config *config)
{
    struct removal removal = {.since_ms = 0};
    struct tally tally =
        config->force ? inspection_servers(config, unlock, &removal)
                      : inspection_servers_by_choice(config, choose_first, unlock_server, &removal);
    line_print_unknown_waiters(config->server_count);
    return inspection_finish(config, &tally);
}
