/*
 * Older versions share the record, but write only some of its fields. Their runs are added to the
 * history here, and so is a run that has crashed since the last request.
 */
#include "admin/read/record.h"

#include <string.h>

#include "base/clock.h"
#include "base/text.h"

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
    reply_hide_secrets(value);
    text_add_bytes(&word, value->bytes, value->length);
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
    bool is_unlocked = find_field(fields, "unlocked")->kind != REPLY_NIL;
    for (size_t i = 0; i < fields->count; i += 2) {
        const struct reply *name = &fields->items[i];
        if (!reply_is(name, "pauses") && !reply_is(name, "unlocked") &&
            !(is_unlocked && reply_is(name, "fence")))
            return true;
    }
    return false;
}

/* Reads DUR from "REQUEST:DUR:PROGRAM". */
static int64_t read_window_ms(const struct reply *fields)
{
    const char *colon = strchr(find_field(fields, "once_job")->bytes, ':');
    return colon != NULL ? text_parse_number(colon + 1, strcspn(colon + 1, ":"), REPLY_NUMBER_MAX)
                         : -1;
}

static void read_once(struct record *record, const struct reply *fields)
{
    struct once_record *once = &record->once;
    read_word(fields, "once_host", TEXT_OVER(once->success_host));
    once->success_end_ms = read_number(fields, "once_end", 0);
    once->success_duration_ms = read_number(fields, "once_ms", 0);
    once->window_ms = read_window_ms(fields);
    once->failures = read_number(fields, "failures", 0);
    once->unreported = read_number(fields, "unreported", 0);
    once->request = read_holder(fields, "request");
    read_word(fields, "request_result", TEXT_OVER(once->request_result));
    once->is_used = once->request_result[0] != '\0' || once->success_host[0] != '\0';

    struct host host = {.asked_ms = once->request.start_ms};
    memcpy(host.name, once->request.host, sizeof(host.name));
    history_add_host(&record->history, &host);
}

static void read_last_run(struct record *record, const struct reply *fields)
{
    struct run *run = &record->last_run;
    read_word(fields, "last_host", TEXT_OVER(run->host));
    run->start_ms = read_number(fields, "last_start", 0);
    run->duration_ms = read_number(fields, "last_ms", 0);
    run->status = read_number(fields, "last_status", -1);
    record->last_run_failed = read_number(fields, "last_failed", 0);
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
 * more, it will never report its end. Otherwise, the result does not exist.
 */
static struct run read_abandoned(const struct reply *fields, const char *name,
                                 const struct holder *holder)
{
    const struct holder begun = read_holder(fields, name);
    if (holder != NULL && strcmp(holder->token, begun.token) == 0)
        return (struct run){.fence = 0};
    return run_of_holder(&begun);
}

static void read_unreported(struct record *record, const struct reply *fields,
                            const struct holder *holder)
{
    const struct holder stored = read_holder(fields, "unreported_run");
    const struct run begun[] = {read_abandoned(fields, "running", holder),
                                read_abandoned(fields, "current", holder)};
    record->unreported = read_number(fields, "no_reports", 0);
    record->last_unreported = run_parse(find_field(fields, "last_no_report")->bytes);
    if (record->once.unreported > record->unreported)
        record->unreported = record->once.unreported;
    if (stored.fence > record->last_unreported.fence)
        record->last_unreported = run_of_holder(&stored);
    if (run_exists(&begun[0]))
        record->once.unreported++;
    for (size_t i = 0; i < sizeof(begun) / sizeof(begun[0]); i++) {
        if (!run_exists(&begun[i]) || begun[i].fence <= record->last_unreported.fence ||
            history_find_run(&record->history, &begun[i]) < HISTORY_MAX)
            continue;
        record->unreported++;
        record->last_unreported = begun[i];
        history_add_run(&record->history, &begun[i]);
    }
}

void record_parse(struct record *record, const struct reply *fields, int64_t now_ms,
                  const struct holder *holder)
{
    memset(record, 0, sizeof(*record));
    record->now_ms = now_ms;
    record->clock_offset_ms = clock_wall_ms() - now_ms;
    record->exists = is_used_by_runs(fields);
    record->fence = read_number(fields, "fence", 0);
    record->held_fence = holder != NULL ? holder->fence : 0;
    record->slots = read_number(fields, "slots", 1);
    record->runs = read_number(fields, "runs", 0);
    record->skips = read_number(fields, "skips", 0);
    record->losses = read_number(fields, "losses", 0);
    record->failures = read_number(fields, "failed", 0);
    record->last_success_ms = read_number(fields, "last_success", 0);
    record->last_success_had_once = read_number(fields, "last_plain", 1) == 0;
    record->last_failure = run_parse(find_field(fields, "last_failure")->bytes);
    history_parse_runs(&record->history, find_field(fields, "history")->bytes);
    history_parse_hosts(&record->history, find_field(fields, "hosts")->bytes);
    read_once(record, fields);
    read_last_run(record, fields);
    read_unreported(record, fields, holder);
}

/* Returns the end of the last run with status 0. Version 0.1.0 stores only the last run. */
static int64_t any_success_ms(const struct record *record)
{
    const struct run *last = &record->last_run;
    bool is_later =
        run_exists(last) && last->status == 0 && run_end_ms(last) > record->last_success_ms;
    return is_later ? run_end_ms(last) : record->last_success_ms;
}

int64_t record_last_success_ms(const struct record *record)
{
    return record->once.is_used ? record->once.success_end_ms : any_success_ms(record);
}

int64_t record_uncounted_success_ms(const struct record *record)
{
    int64_t end_ms = any_success_ms(record);
    /* a run with --once that was asked to stop has failed, even with status 0 */
    bool had_once = record->last_success_had_once ||
                    (record->last_run_failed != 0 && record->last_run.status == 0);
    return end_ms > record_last_success_ms(record) && !had_once ? end_ms : 0;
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
