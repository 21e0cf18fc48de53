/*
 * Decides whether a job is failing. The fields of the last run leave out crashes and commands that
 * could not be started. Only the history contains them.
 */
#include "admin/read/outcome.h"

static enum outcome_kind kind_of(const struct run *run)
{
    if (!run_exists(run))
        return OUTCOME_NONE;
    if (!run_has_report(run))
        return OUTCOME_NO_REPORT;
    if (run->status != 0)
        return run->status > 0 ? OUTCOME_FAILED : OUTCOME_UNKNOWN;
    return run->mark == RUN_UNCOUNTED ? OUTCOME_UNCOUNTED : OUTCOME_SUCCEEDED;
}

static bool is_failure(enum outcome_kind kind)
{
    return kind == OUTCOME_FAILED || kind == OUTCOME_UNCOUNTED || kind == OUTCOME_NO_REPORT;
}

/*
 * Versions 0.2.0 and 0.3.0 store no mark, only `last_run_delays_next`. Version 0.1.0 leaves this
 * field out of date, but it does not store `last_success_end_ms` either.
 */
static bool is_last_run_uncounted(const struct record *record)
{
    return record->last_run.status == 0 && record->last_run_delays_next != 0 &&
           record->last_success_end_ms >= record->last_run.start_ms;
}

struct outcome outcome_of_last_run(const struct record *record)
{
    const struct run *newest = &record->history.runs[0];
    if (record->history.run_count > 0 && (!run_has_report(newest) || newest->mark == RUN_UNSTARTED))
        return (struct outcome){kind_of(newest), newest};
    /* Of shared runs, the one that has ended last need not be the newest in the history. */
    const struct run *last = &record->last_run;
    return (struct outcome){is_last_run_uncounted(record) ? OUTCOME_UNCOUNTED : kind_of(last),
                            last};
}

/* The start counts, because a job that --unlock --done stops reports its end after the mark. */
static bool has_started_since_done(const struct record *record, const struct run *run)
{
    const int64_t done_ms = record->once.done_end_ms;
    return run->start_ms >= done_ms ||
           (record_is_in_future(record, done_ms) && !record_is_in_future(record, run->start_ms));
}

int outcome_is_failing(const struct record *record)
{
    const struct outcome last = outcome_of_last_run(record);
    if (last.kind == OUTCOME_NONE)
        return -1;
    if (record_has_done_mark(record) && !has_started_since_done(record, last.run))
        return 0;
    return last.kind == OUTCOME_UNKNOWN ? -1 : is_failure(last.kind);
}

static bool is_failure_since_done(const struct record *record, const struct run *run)
{
    return is_failure(kind_of(run)) && has_started_since_done(record, run);
}

bool outcome_has_failed_since_done(const struct record *record)
{
    for (size_t i = 0; i < record->history.run_count; i++)
        if (is_failure_since_done(record, &record->history.runs[i]))
            return true;
    return is_failure_since_done(record, &record->last_failure);
}
