/*
 * The record with the latest run is the basis, and the others fill its gaps. A counter is the
 * largest one of any server, so it can be too small if each of them has missed a run.
 */
#include "admin/read/merge.h"

#include <string.h>

#include "base/clock.h"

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

static void add_once(struct once_record *sum, const struct once_record *other, int64_t shift_ms)
{
    sum->is_used = sum->is_used || other->is_used;
    if (other->success_end_ms > 0 && other->success_end_ms + shift_ms > sum->success_end_ms) {
        memcpy(sum->success_host, other->success_host, sizeof(sum->success_host));
        sum->success_end_ms = other->success_end_ms + shift_ms;
        sum->success_duration_ms = other->success_duration_ms;
        sum->window_ms = other->window_ms;
        sum->failures = other->failures;
    }
    if (other->request.start_ms > 0 && other->request.start_ms + shift_ms > sum->request.start_ms) {
        sum->request = other->request;
        sum->request.start_ms += shift_ms;
        memcpy(sum->request_result, other->request_result, sizeof(sum->request_result));
    }
}

/* A run that seems to have crashed may still hold the lock on `other`, or have reported there. */
static void correct_unreported(struct record *record, const struct record *other)
{
    struct run *run = &record->last_unreported;
    size_t position = history_find_run(&other->history, run);
    bool has_report = position < HISTORY_MAX && run_has_report(&other->history.runs[position]);
    if (!run_exists(run) || (!has_report && run->fence != other->held_fence))
        return;
    history_remove_run(&record->history, run);
    *run = (struct run){.fence = 0};
    record->unreported--;
}

/* The combined history can have more runs than any server has counted. */
static void count_history(struct record *sum)
{
    int64_t ended = 0;
    int64_t failed = 0;
    for (size_t i = 0; i < sum->history.run_count; i++) {
        ended += run_has_report(&sum->history.runs[i]);
        failed += sum->history.runs[i].status > 0;
    }
    sum->runs = clock_max(sum->runs, ended);
    sum->failures = clock_max(sum->failures, failed);
}

static bool is_better_basis(const struct record *a, const struct record *b)
{
    if (a->last_run.fence > 0 && b->last_run.fence > 0)
        return a->last_run.fence > b->last_run.fence;
    return !b->exists ||
           a->last_run.start_ms + a->clock_offset_ms > b->last_run.start_ms + b->clock_offset_ms;
}

void merge_record(struct record *sum, const struct record *record)
{
    struct record other = *record;
    if (!record->exists)
        return;
    if (is_better_basis(record, sum)) {
        other = *sum;
        *sum = *record;
    }
    const int64_t shift_ms = other.clock_offset_ms - sum->clock_offset_ms;
    correct_unreported(sum, &other);
    correct_unreported(&other, sum);
    sum->now_ms = clock_wall_ms() - sum->clock_offset_ms;
    sum->fence = 0; /* it may follow the clock of any server */
    sum->held_fence = clock_max(sum->held_fence, other.held_fence);
    sum->runs = clock_max(sum->runs, other.runs);
    sum->skips = clock_max(sum->skips, other.skips);
    sum->losses = clock_max(sum->losses, other.losses);
    sum->failures = clock_max(sum->failures, other.failures);
    sum->unreported = clock_max(sum->unreported, other.unreported);
    if (other.last_success_ms > 0)
        sum->last_success_ms = clock_max(sum->last_success_ms, other.last_success_ms + shift_ms);
    if (other.last_failure.fence > sum->last_failure.fence)
        sum->last_failure = shifted(&other.last_failure, shift_ms);
    if (other.last_unreported.fence > sum->last_unreported.fence)
        sum->last_unreported = shifted(&other.last_unreported, shift_ms);
    add_once(&sum->once, &other.once, shift_ms);
    add_history(&sum->history, &other.history, shift_ms);
    count_history(sum);
}
