/*
 * Parses the fields of a record, and answers questions about its successes and hosts. Older
 * versions share the record, but write only some of its fields. Their runs are added to the history
 * here, and so is a run that has crashed since the last request.
 */
#include "admin/read/record.h"

#include <string.h>

#include "base/clock.h"
#include "base/secret.h"
#include "base/text.h"
#include "lua/scripts.h"

#define FUTURE_TOLERANCE_MS INT64_C(3600000)

_Static_assert(HISTORY_MAX == LUA_HISTORY_LINES, "a history has room for all stored lines");

/* Returns the value of a field, or a nil. */
static const struct reply *find_field(const struct reply *fields, const char *name)
{
    static const struct reply missing = {.kind = REPLY_NIL, .bytes = ""};
    const size_t length = strlen(name);
    for (size_t i = 0; i + 1 < fields->count; i += 2)
        if (fields->items[i].length == length && reply_is(&fields->items[i], name) &&
            fields->items[i + 1].kind == REPLY_STRING)
            return &fields->items[i + 1];
    return &missing;
}

static int64_t read_number(const struct reply *fields, const char *name, int64_t if_missing)
{
    int64_t number;
    return reply_number(find_field(fields, name), &number) ? number : if_missing;
}

static void read_word(const struct reply *fields, const char *name, struct text word)
{
    const struct reply *value = find_field(fields, name);
    if (value->kind != REPLY_STRING)
        return;
    text_add_bytes(&word, value->bytes, value->length);
    secret_hide_in_copy(word.at, word.length, value->bytes, value->length);
}

static struct holder read_holder(const struct reply *fields, const char *name)
{
    const struct reply *value = find_field(fields, name);
    struct holder holder;
    holder_parse(value->bytes, value->length, &holder);
    holder_hide_secrets(&holder);
    return holder;
}

/* --unlock and --pause also store something for a mistyped name. */
static bool is_used_by_runs(const struct reply *fields)
{
    bool is_unlocked = find_field(fields, LUA_FIELD_UNLOCK_ID)->kind != REPLY_NIL;
    for (size_t i = 0; i < fields->count; i += 2) {
        const struct reply *name = &fields->items[i];
        if (!reply_is(name, LUA_FIELD_PAUSE_IDS) && !reply_is(name, LUA_FIELD_UNLOCK_ID) &&
            !(is_unlocked && reply_is(name, LUA_FIELD_LAST_FENCE)))
            return true;
    }
    return false;
}

/* Reads DUR from "REQUEST:DUR:PROGRAM". */
static int64_t read_window_ms(const struct reply *fields)
{
    const char *colon = strchr(find_field(fields, LUA_FIELD_DONE_JOB)->bytes, ':');
    return colon != NULL ? text_parse_number(colon + 1, strcspn(colon + 1, ":"), REPLY_NUMBER_MAX)
                         : -1;
}

/*
 * Returns 0 if the field DONE_JOB is out of date, as after --reset or a success of version 0.2.0. The scripts
 * also ignore a success that is dated more than DUR in the future.
 */
static int64_t read_done_until_ms(const struct record *record, const struct reply *fields)
{
    const char *job = find_field(fields, LUA_FIELD_DONE_JOB)->bytes;
    const int64_t request_ms = read_number(fields, LUA_FIELD_DONE_REQUEST_TIME, 0);
    const int64_t window_ms = record->once.window_ms;
    if (window_ms <= 0 || request_ms >= record->now_ms + window_ms ||
        text_parse_number(job, strcspn(job, ":"), REPLY_NUMBER_MAX) != request_ms)
        return 0;
    return request_ms + window_ms;
}

/* Reads "COUNT:REQUEST", which another pair may follow. */
static void read_attempts(struct once_record *once)
{
    const char *count = once->limits.attempts;
    const char *colon = strchr(count, ':');
    if (colon == NULL)
        return;
    once->first_attempt_ms =
        text_parse_number(colon + 1, strcspn(colon + 1, " "), REPLY_NUMBER_MAX);
    if (once->first_attempt_ms > 0)
        once->attempts =
            clock_max(text_parse_number(count, (size_t)(colon - count), REPLY_NUMBER_MAX), 0);
}

static void read_limits(struct once_limits *limits, const struct reply *fields)
{
    struct text request_time = TEXT_OVER(limits->done_request_time);
    struct text attempts = TEXT_OVER(limits->attempts);
    text_add(&request_time, find_field(fields, LUA_FIELD_DONE_REQUEST_TIME)->bytes);
    text_add(&attempts, find_field(fields, LUA_FIELD_ATTEMPTS)->bytes);
}

/* Reads "TOKEN:REASON". It is out of date after another request or another result. */
static const char *read_refusal(const struct once_record *once, const struct reply *fields)
{
    const char *reason =
        text_after(find_field(fields, LUA_FIELD_LAST_REFUSAL)->bytes, once->last_request.token);
    if (reason == NULL)
        return NULL;
    if (strcmp(reason, ":paused") == 0 && strcmp(once->last_request_result, "held") == 0)
        return "paused";
    if (strcmp(reason, ":exhausted") == 0 && strcmp(once->last_request_result, "not started") == 0)
        return "exhausted";
    return NULL;
}

/*
 * The mark of --unlock --done proves nothing, because a name without --once can have it too. After a
 * loss of data, a running job does not store its request again. But it stores its attempt, its
 * failure, and the field ONCE_HOLDER, which remains as an empty string.
 */
static bool has_run_with_once(const struct record *record, const struct reply *fields)
{
    const struct once_record *once = &record->once;
    return once->last_request_result[0] != '\0' ||
           (once->done_host[0] != '\0' && !record_has_done_mark(record)) || once->attempts > 0 ||
           once->failures_since_done > 0 ||
           find_field(fields, LUA_FIELD_ONCE_HOLDER)->kind != REPLY_NIL;
}

static void read_once(struct record *record, const struct reply *fields)
{
    struct once_record *once = &record->once;
    read_word(fields, LUA_FIELD_DONE_HOST, TEXT_OVER(once->done_host));
    once->done_end_ms = read_number(fields, LUA_FIELD_DONE_END, 0);
    once->done_duration_ms = read_number(fields, LUA_FIELD_DONE_DURATION, 0);
    once->window_ms = read_window_ms(fields);
    once->done_until_ms = read_done_until_ms(record, fields);
    once->failures_since_done = read_number(fields, LUA_FIELD_FAILURES_SINCE_DONE, 0);
    once->crashes_total = read_number(fields, LUA_FIELD_ONCE_CRASHES_TOTAL, 0);
    once->last_request = read_holder(fields, LUA_FIELD_LAST_REQUEST);
    struct text result = TEXT_OVER(once->last_request_result);
    text_add(&result, find_field(fields, LUA_FIELD_LAST_REQUEST_RESULT)->bytes);
    read_word(fields, LUA_FIELD_LAST_REQUEST_RESULT, TEXT_OVER(once->printed_result));
    once->last_refusal = read_refusal(once, fields);
    read_limits(&once->limits, fields);
    read_attempts(once);
    once->has_run = has_run_with_once(record, fields);
    once->is_used = once->has_run || record_has_done_mark(record);

    struct host host = {.asked_ms = once->last_request.start_ms};
    memcpy(host.name, once->last_request.host, sizeof(host.name));
    memcpy(host.stored_name, once->last_request.stored_host, sizeof(host.stored_name));
    history_add_host(&record->history, &host);
}

static void read_last_run(struct record *record, const struct reply *fields)
{
    struct run *run = &record->last_run;
    read_word(fields, LUA_FIELD_LAST_RUN_HOST, TEXT_OVER(run->host));
    run->start_ms = read_number(fields, LUA_FIELD_LAST_RUN_START, 0);
    run->duration_ms = read_number(fields, LUA_FIELD_LAST_RUN_DURATION, 0);
    run->status = read_number(fields, LUA_FIELD_LAST_RUN_STATUS, -1);
    record->last_run_delays_next = read_number(fields, LUA_FIELD_LAST_RUN_DELAYS_NEXT, 0);
    if (!run_exists(run))
        return;
    size_t position = history_find_run(&record->history, run);
    if (position < HISTORY_MAX) {
        *run = record->history.runs[position];
        return;
    }
    history_add_run(&record->history, run);
    if (run->status > 0 && run->start_ms > record->last_failure.start_ms)
        record->last_failure = *run;
}

/*
 * Reads a field with the value of a run that has begun. If this run does not hold the lock any
 * more, it has not reported its end in time. Otherwise, the result does not exist.
 */
static struct run read_if_crashed(const struct reply *fields, const char *name,
                                  const struct holder *holder)
{
    const struct holder begun = read_holder(fields, name);
    if (holder != NULL && strcmp(holder->token, begun.token) == 0)
        return (struct run){.fence = 0};
    return run_of_holder(&begun);
}

/* Reads the crashes that a script has counted. Older versions store only the last one. */
static void read_crashes(struct record *record, const struct reply *fields)
{
    const struct holder last_with_once = read_holder(fields, LUA_FIELD_ONCE_CRASHED_HOLDER);
    const struct run run = run_of_holder(&last_with_once);
    record->crashes_total =
        clock_max(read_number(fields, LUA_FIELD_CRASHES_TOTAL, 0), record->once.crashes_total);
    history_add_run(&record->crashes, &run);
    history_parse_runs(&record->crashes, find_field(fields, LUA_FIELD_LAST_CRASH_LINE)->bytes);
    history_parse_runs(&record->crashes, find_field(fields, LUA_FIELD_CRASH_LINES)->bytes);
}

/* Adds a crash as the next script will do it, so that the counter does not fall then. */
static void add_crash(struct record *record, const struct run *run)
{
    const int64_t counted_fence = record->crashes.runs[0].fence;
    if (!run_exists(run) || run->fence < counted_fence || history_has_run(&record->history, run))
        return;
    record->crashes_total += run->fence > counted_fence;
    history_add_run(&record->crashes, run);
    history_add_run(&record->history, run);
}

static void read_new_crashes(struct record *record, const struct reply *fields,
                             const struct holder *holder)
{
    const struct run with_once = read_if_crashed(fields, LUA_FIELD_ONCE_HOLDER, holder);
    const struct run exclusive = read_if_crashed(fields, LUA_FIELD_CURRENT_RUN, holder);
    if (run_exists(&with_once) &&
        with_once.fence != read_holder(fields, LUA_FIELD_ONCE_CRASHED_HOLDER).fence)
        record->once.crashes_total++;
    if (with_once.fence >= record->last_fence)
        record->once.overdue = with_once;
    add_crash(record, &with_once);
    add_crash(record, &exclusive);
}

void record_parse(struct record *record, const struct reply *fields, int64_t now_ms,
                  const struct holder *holder)
{
    memset(record, 0, sizeof(*record));
    record->now_ms = now_ms;
    record->clock_offset_ms = clock_wall_ms() - now_ms;
    record->exists = is_used_by_runs(fields);
    record->last_fence = read_number(fields, LUA_FIELD_LAST_FENCE, 0);
    record->held_fence = holder != NULL ? holder->fence : 0;
    record->slots_in_use = read_number(fields, LUA_FIELD_SLOTS_IN_USE, 1);
    record->runs_total = read_number(fields, LUA_FIELD_RUNS_TOTAL, 0);
    record->skips_total = read_number(fields, LUA_FIELD_SKIPS_TOTAL, 0);
    record->losses_total = read_number(fields, LUA_FIELD_LOSSES_TOTAL, 0);
    record->failures_total = read_number(fields, LUA_FIELD_FAILURES_TOTAL, 0);
    record->last_success_end_ms = read_number(fields, LUA_FIELD_LAST_SUCCESS_END, 0);
    record->last_success_lacked_once =
        read_number(fields, LUA_FIELD_LAST_SUCCESS_LACKED_ONCE, 1) != 0;
    record->last_failure = run_parse(find_field(fields, LUA_FIELD_LAST_FAILURE_LINE)->bytes);
    history_parse_runs(&record->history, find_field(fields, LUA_FIELD_HISTORY)->bytes);
    history_parse_hosts(&record->history, find_field(fields, LUA_FIELD_REQUESTS_BY_HOST)->bytes);
    read_once(record, fields);
    read_last_run(record, fields);
    read_crashes(record, fields);
    read_new_crashes(record, fields, holder);
}

/* Returns the end of the last run with status 0. Version 0.1.0 stores only the last run. */
static int64_t any_success_ms(const struct record *record)
{
    const struct run *last = &record->last_run;
    bool is_later =
        run_exists(last) && last->status == 0 && run_end_ms(last) > record->last_success_end_ms;
    return is_later ? run_end_ms(last) : record->last_success_end_ms;
}

bool record_has_done_mark(const struct record *record)
{
    return record->once.done_host[0] != '\0' && record->once.done_duration_ms < 0;
}

/* Returns true if the members done_* describe the success that counts. */
static bool does_done_count(const struct record *record)
{
    const int64_t mark_ms = record->once.done_end_ms;
    const int64_t run_ms = any_success_ms(record);
    if (record->once.has_run)
        return true;
    if (!record->once.is_used || run_ms == 0)
        return record->once.is_used;
    if (record_is_in_future(record, mark_ms) != record_is_in_future(record, run_ms))
        return record_is_in_future(record, run_ms);
    return mark_ms >= run_ms;
}

int64_t record_last_success_ms(const struct record *record)
{
    return does_done_count(record) ? record->once.done_end_ms : any_success_ms(record);
}

bool record_is_marked_as_done(const struct record *record)
{
    return record_has_done_mark(record) && does_done_count(record);
}

bool record_is_in_future(const struct record *record, int64_t time_ms)
{
    return time_ms - record->now_ms > FUTURE_TOLERANCE_MS;
}

const char *record_last_success_host(const struct record *record)
{
    const struct run *last = NULL;
    if (does_done_count(record))
        return record->once.done_host;
    for (size_t i = 0; i < record->history.run_count; i++) {
        const struct run *run = &record->history.runs[i];
        if (run->status == 0 && (last == NULL || run_end_ms(run) > run_end_ms(last)))
            last = run;
    }
    /* the successes of older versions are not in the history */
    return last != NULL && any_success_ms(record) - run_end_ms(last) < RECORD_SAME_TIME_MS
               ? last->host
               : "";
}

int64_t record_uncounted_success_ms(const struct record *record)
{
    int64_t end_ms = any_success_ms(record);
    /* a run with --once that was asked to stop has failed, even with status 0 */
    bool had_once = !record->last_success_lacked_once ||
                    (record->last_run_delays_next != 0 && record->last_run.status == 0);
    return record->once.has_run && end_ms > record->once.done_end_ms && !had_once ? end_ms : 0;
}

bool record_host_is_absent(const struct record *record, const struct host *host)
{
    const struct history *history = &record->history;
    const int64_t window_ms = record->once.window_ms;
    const int64_t latest_ms = history->hosts[0].asked_ms;
    if (window_ms <= 0 || latest_ms - host->asked_ms < window_ms)
        return false;
    if (record->now_ms - latest_ms >= window_ms)
        return true;
    /* It may still ask for this scheduled time, so look for an earlier one that it has missed. */
    for (size_t i = 0; i < history->run_count; i++) {
        int64_t start_ms = history->runs[i].start_ms;
        if (start_ms - host->asked_ms >= window_ms && latest_ms - start_ms >= window_ms)
            return true;
    }
    return false;
}
