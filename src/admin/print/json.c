/*
 * Prints locks and their records as JSON. Programs depend on this output: add members, but never
 * rename or reshape one.
 */
#include "admin/print/json.h"

#include <stdio.h>

#include "base/text.h"
#include "lock/keys.h"

static const char *json_separator = ""; /* before the next value */

/* Starts a value. `key` is NULL in an array. */
static void json_key(const char *key)
{
    (void)fputs(json_separator, stdout);
    if (key != NULL)
        (void)printf("\"%s\":", key);
    json_separator = ",";
}

/* Starts an object or an array. */
static void json_open(const char *key, char bracket)
{
    json_key(key);
    (void)putchar(bracket);
    json_separator = "";
}

static void json_close(char bracket)
{
    (void)putchar(bracket);
    json_separator = ",";
}

static void json_null(const char *key)
{
    json_key(key);
    (void)fputs("null", stdout);
}

/* Starts an object and returns true, or prints null if it does not exist. */
static bool json_open_if(const char *key, bool exists)
{
    if (exists)
        json_open(key, '{');
    else
        json_null(key);
    return exists;
}

static void json_bool(const char *key, bool value)
{
    json_key(key);
    (void)fputs(value ? "true" : "false", stdout);
}

static void json_string(const char *key, const char *value)
{
    char storage[4096];
    _Static_assert(sizeof(storage) > 6 * (size_t)KEYS_NAME_MAX, "a NAME fits, even as \\u00NN");
    struct text text = TEXT_OVER(storage);
    text_add_json(&text, value);
    json_key(key);
    (void)printf("\"%s\"", text.at);
}

static void json_string_or_null(const char *key, const char *value)
{
    if (value != NULL && value[0] != '\0')
        json_string(key, value);
    else
        json_null(key);
}

/* A negative number means that the value is unknown. */
static void json_number(const char *key, int64_t value)
{
    json_key(key);
    if (value >= 0)
        (void)printf("%lld", (long long)value);
    else
        (void)fputs("null", stdout);
}

static void json_time(const char *key, int64_t wall_ms)
{
    char storage[64];
    struct text time = TEXT_OVER(storage);
    text_add_timestamp(&time, wall_ms);
    json_string(key, time.at);
}

static void json_process(const struct holder *process)
{
    json_string("host", process->host);
    json_number("pid", process->pid);
    json_string("user", process->user);
    json_string("command", process->command);
}

static void json_holder(const struct holder_state *holder)
{
    static const char *const kinds[] = {
        [HOLDER_OTHER_PROGRAM] = "foreign", [HOLDER_HELD] = "held",
        [HOLDER_SHARED] = "shared",         [HOLDER_SLOT] = "slot",
        [HOLDER_GRANTED] = "granted",       [HOLDER_RESIDUE] = "residue",
    };
    json_open(NULL, '{');
    json_string("kind", kinds[holder->holder.kind]);
    json_number("left_ms", holder->left_ms);
    if (holder->holder.kind != HOLDER_OTHER_PROGRAM) {
        json_number("age_ms", holder->age_ms);
        json_number("fence", holder->holder.fence);
        json_number("slot", holder->holder.slot > 0 ? holder->holder.slot : -1);
        json_number("ttl_ms", holder->holder.ttl_ms);
        json_process(&holder->holder);
    }
    json_close('}');
}

static void json_waiter(const struct waiter_state *waiter)
{
    static const char *const modes[] = {"exclusive", "shared", "slots"};
    json_open(NULL, '{');
    json_string("mode", modes[waiter->mode]);
    json_process(&waiter->who);
    json_close('}');
}

static void json_run(const char *key, const struct run *run)
{
    if (!json_open_if(key, run_exists(run)))
        return;
    json_string("host", run->host);
    json_time("start", run->start_ms);
    json_number("duration_ms", run->duration_ms);
    json_number("status", run->status);
    json_string_or_null("command", run->command);
    json_string_or_null("mark", run_mark_word(run->mark));
    json_close('}');
}

static void json_history(const struct history *history)
{
    json_open("history", '[');
    for (size_t i = 0; i < history->run_count; i++)
        json_run(NULL, &history->runs[i]);
    json_close(']');
    json_open("hosts", '[');
    for (size_t i = 0; i < history->host_count; i++) {
        json_open(NULL, '{');
        json_string("host", history->hosts[i].name);
        json_time("time", history->hosts[i].asked_ms);
        json_close('}');
    }
    json_close(']');
}

static void json_pause(const struct lock_state *state)
{
    if (!json_open_if("pause", state->is_paused))
        return;
    json_string("host", state->pause.holder.host);
    json_string("user", state->pause.holder.user);
    json_time("start", state->pause.holder.start_ms);
    json_time("end", state->record.now_ms + state->pause.left_ms);
    json_number("left_ms", state->pause.left_ms);
    json_close('}');
}

static void json_once(const struct once_record *once)
{
    if (!json_open_if("once", once->is_used))
        return;
    if (json_open_if("success", once->done_host[0] != '\0')) {
        json_string("host", once->done_host);
        json_time("end", once->done_end_ms);
        json_number("duration_ms", once->done_duration_ms);
        json_close('}');
    }
    json_number("failures", once->failures_since_done);
    json_number("unreported", once->crashes_total);
    json_number("attempts", once->attempts);
    if (json_open_if("request", once->last_request_result[0] != '\0')) {
        json_string("host", once->last_request.host);
        json_time("time", once->last_request.start_ms);
        json_string("result", once->printed_result);
        json_string_or_null("refusal", once->last_refusal);
        json_close('}');
    }
    json_close('}');
}

void json_print_lock(const char *name, const struct lock_state *state, bool is_first)
{
    json_separator = is_first ? "[" : ",\n";
    json_open(NULL, '{');
    json_string("name", name);
    json_bool("held", lock_state_is_held(state));
    json_bool("record", state->record.exists);
    json_number("slots", state->record.slots_in_use);
    json_number("fence", state->record.last_fence > 0 ? state->record.last_fence : -1);
    json_number("holding", state->holding);
    json_open("holders", '[');
    for (size_t i = 0; i < state->holder_count; i++)
        json_holder(&state->holders[i]);
    json_close(']');
    json_number("waiting", state->waiting);
    json_open("waiters", '[');
    for (size_t i = 0; i < state->waiter_count; i++)
        json_waiter(&state->waiters[i]);
    json_close(']');
    json_run("last_run", &state->record.last_run);
    json_number("runs", state->record.runs_total);
    json_number("skips", state->record.skips_total);
    json_number("losses", state->record.losses_total);
    json_once(&state->record.once);
    json_number("failures", state->record.failures_total);
    json_number("unreported", state->record.crashes_total);
    json_run("last_failure", &state->record.last_failure);
    json_history(&state->record.history);
    json_pause(state);
    json_close('}');
}

void json_end_locks(bool is_empty)
{
    (void)puts(is_empty ? "[]" : "]");
}

void json_begin_server(const char *address, bool is_first)
{
    json_separator = is_first ? "[" : ",\n";
    json_open(NULL, '{');
    json_string("server", address);
    json_key("locks");
}

void json_end_server(bool has_locks, bool is_last)
{
    (void)printf("%s}%s", has_locks ? "" : "null", is_last ? "]\n" : "");
}
