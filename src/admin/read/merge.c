/*
 * Combines the records of the servers of a quorum. The record with the latest run is the basis, and
 * the others fill its gaps. A counter is the largest one of any server, so it can be too small if
 * each of them has missed a run. Crashes need a majority, because a server that misses a report
 * counts a crash.
 */
#include "admin/read/merge.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "lock/common.h"

/* `shift_ms` converts a time of the other server to the clock of the basis. */
static struct run shifted(const struct run *run, int64_t shift_ms)
{
    struct run copy = *run;
    copy.start_ms += shift_ms;
    return copy;
}

static void add_history(struct history *sum, const struct history *other, int64_t shift_ms)
{
    for (size_t i = 0; i < other->run_count; i++) {
        const struct run run = shifted(&other->runs[i], shift_ms);
        if (run.fence > 0) /* otherwise it could be listed twice */
            history_add_run(sum, &run);
    }
    for (size_t i = 0; i < other->host_count; i++) {
        struct host host = other->hosts[i];
        host.asked_ms += shift_ms;
        history_add_host(sum, &host);
    }
}

static void add_success(struct once_record *sum, const struct once_record *other, int64_t shift_ms)
{
    if (other->done_end_ms <= 0)
        return;
    const int64_t later_ms = other->done_end_ms + shift_ms - sum->done_end_ms;
    const bool is_same =
        other->done_duration_ms == sum->done_duration_ms && llabs(later_ms) < RECORD_SAME_TIME_MS;
    const int64_t until_ms = other->done_until_ms > 0 ? other->done_until_ms + shift_ms : 0;
    if (is_same) {
        /* one server that has missed a --reset is enough to skip a run */
        sum->done_until_ms = clock_max(sum->done_until_ms, until_ms);
        if (other->failures_since_done > sum->failures_since_done)
            sum->failures_since_done = other->failures_since_done;
    } else if (later_ms > 0) {
        sum->done_until_ms = until_ms;
        sum->failures_since_done = other->failures_since_done;
    }
    if (later_ms <= 0)
        return;
    sum->done_end_ms += later_ms;
    memcpy(sum->done_host, other->done_host, sizeof(sum->done_host));
    sum->done_duration_ms = other->done_duration_ms;
    sum->window_ms = other->window_ms;
}

static void add_once(struct once_record *sum, const struct once_record *other, int64_t shift_ms)
{
    sum->is_used = sum->is_used || other->is_used;
    sum->has_run = sum->has_run || other->has_run;
    add_success(sum, other, shift_ms);
    if (other->last_request.start_ms > 0 &&
        other->last_request.start_ms + shift_ms > sum->last_request.start_ms) {
        sum->last_request = other->last_request;
        sum->last_request.start_ms += shift_ms;
        memcpy(sum->last_request_result, other->last_request_result,
               sizeof(sum->last_request_result));
        memcpy(sum->printed_result, other->printed_result, sizeof(sum->printed_result));
        sum->last_refusal = other->last_refusal;
    }
    const int64_t later_ms = other->first_attempt_ms + shift_ms - sum->first_attempt_ms;
    if (other->attempts > 0 &&
        (later_ms >= RECORD_SAME_TIME_MS ||
         (later_ms > -RECORD_SAME_TIME_MS && other->attempts > sum->attempts))) {
        sum->attempts = other->attempts;
        sum->first_attempt_ms += later_ms;
    }
    if (other->limits.done_request_time[0] != '\0')
        sum->limits = other->limits;
}

/* The combined history can have more runs than any server has counted. */
static void count_history(struct record *sum)
{
    int64_t ended = 0;
    int64_t failed = 0;
    for (size_t i = 0; i < sum->history.run_count; i++) {
        const struct run *run = &sum->history.runs[i];
        ended += run_has_report(run) && run->mark != RUN_UNSTARTED;
        failed += run->status > 0;
    }
    sum->runs_total = clock_max(sum->runs_total, ended);
    sum->failures_total = clock_max(sum->failures_total, failed);
}

static bool is_better_basis(const struct record *a, const struct record *b)
{
    if (a->last_run.fence > 0 && b->last_run.fence > 0)
        return a->last_run.fence > b->last_run.fence;
    return !b->exists ||
           a->last_run.start_ms + a->clock_offset_ms > b->last_run.start_ms + b->clock_offset_ms;
}

static void add_record(struct record *sum, const struct record *record)
{
    struct record other = *record;
    if (is_better_basis(record, sum)) {
        other = *sum;
        *sum = *record;
    }
    const int64_t shift_ms = other.clock_offset_ms - sum->clock_offset_ms;
    sum->now_ms = clock_wall_ms() - sum->clock_offset_ms;
    sum->last_fence = 0; /* it may follow the clock of any server */
    sum->held_fence = clock_max(sum->held_fence, other.held_fence);
    sum->runs_total = clock_max(sum->runs_total, other.runs_total);
    sum->skips_total = clock_max(sum->skips_total, other.skips_total);
    sum->losses_total = clock_max(sum->losses_total, other.losses_total);
    sum->failures_total = clock_max(sum->failures_total, other.failures_total);
    if (other.last_success_end_ms > 0)
        sum->last_success_end_ms =
            clock_max(sum->last_success_end_ms, other.last_success_end_ms + shift_ms);
    if (other.last_failure.fence > sum->last_failure.fence)
        sum->last_failure = shifted(&other.last_failure, shift_ms);
    add_once(&sum->once, &other.once, shift_ms);
    add_history(&sum->history, &other.history, shift_ms);
    add_history(&sum->crashes, &other.crashes, shift_ms);
    count_history(sum);
}

/* --- Crashes ---------------------------------------------------------------------------------- */

/* Returns true if the server would still list this run if it had counted it as a crash. */
static bool would_list(const struct record *record, const struct run *run)
{
    const size_t listed = record->crashes.run_count;
    return record->exists && (record->crashes_total <= (int64_t)listed ||
                              (listed > 0 && record->crashes.runs[listed - 1].fence < run->fence));
}

/* Every run begins on a majority of the servers, so a majority counts a real crash. */
static bool is_real_crash(const struct run *run, const struct record *records, size_t count)
{
    size_t agreeing = 0;
    size_t denying = 0;
    bool is_explained = false; /* a server has its lock, its report or its removal */
    for (const struct record *record = records; record < records + count; record++) {
        if (history_has_run(&record->crashes, run)) {
            agreeing++;
        } else if (would_list(record, run)) {
            denying++;
            is_explained = is_explained || record->held_fence == run->fence ||
                           history_has_run(&record->history, run);
        }
    }
    return agreeing > count / 2 || (denying <= count / 2 && !is_explained);
}

static void remove_false_crashes(struct record *record, const struct record *records, size_t count)
{
    for (size_t i = record->crashes.run_count; i > 0; i--) {
        const struct run run = record->crashes.runs[i - 1];
        if (is_real_crash(&run, records, count))
            continue;
        record->crashes_total--;
        history_remove_run(&record->crashes, &run);
        if (!history_has_report(&record->history, &run))
            history_remove_run(&record->history, &run);
    }
}

static int compare_numbers(const void *a, const void *b)
{
    const int64_t first = *(const int64_t *)a;
    const int64_t second = *(const int64_t *)b;
    return (first > second) - (first < second);
}

void merge_records(struct record *sum, const struct record *records, size_t count)
{
    int64_t crashes[LOCK_SERVERS_MAX];
    size_t known = 0;
    memset(sum, 0, sizeof(*sum));
    for (size_t i = 0; i < count; i++) {
        struct record record = records[i];
        if (!record.exists)
            continue;
        remove_false_crashes(&record, records, count);
        crashes[known++] = record.crashes_total;
        add_record(sum, &record);
    }
    if (known == 0)
        return;
    /* older crashes are only numbers, so use the largest one that no majority contradicts */
    qsort(crashes, known, sizeof(crashes[0]), compare_numbers);
    sum->crashes_total = clock_max(crashes[known > count / 2 ? count / 2 : known - 1],
                                   (int64_t)sum->crashes.run_count);
}
