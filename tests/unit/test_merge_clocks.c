/* The combined record of a quorum whose servers have different clocks and have missed runs. */
#include "admin/read/merge.h"
#include "check.h"
#include "simulated_time.h"

#define DURATION_MS SECOND_MS

static struct record server_with_clock(int64_t ahead_ms)
{
    return (struct record){
        .exists = true, .now_ms = simulated_ms + ahead_ms, .clock_offset_ms = -ahead_ms};
}

/* Records a run with --once that has started `age_ms` ago. */
static void add_run(struct record *record, int64_t fence, int64_t age_ms, int status)
{
    const struct run run = {.fence = fence,
                            .start_ms = record->now_ms - age_ms,
                            .duration_ms = DURATION_MS,
                            .status = status,
                            .host = "web1"};
    record->runs_total++;
    record->last_run = run;
    record->once.is_used = true;
    history_add_run(&record->history, &run);
    if (status != 0) {
        record->failures_total++;
        record->last_failure = run;
        return;
    }
    record->last_success_end_ms = record->once.done_end_ms = run_end_ms(&run);
    memcpy(record->once.done_host, run.host, sizeof(run.host));
}

static struct record merged(const struct record *first, const struct record *second)
{
    struct record sum;
    merge_records(&sum, (const struct record[]){*first, *second}, 2);
    return sum;
}

/* Returns the time since the start of the last successful run. */
static int64_t success_age_ms(const struct record *sum)
{
    return sum->now_ms - record_last_success_ms(sum) + DURATION_MS;
}

static void test_missed_success(struct record one, struct record other)
{
    add_run(&one, 1, 3 * MINUTE_MS, 0);
    add_run(&other, 2, 2 * MINUTE_MS, 0);
    add_run(&one, 3, MINUTE_MS, 1);
    const struct record sums[] = {merged(&one, &other), merged(&other, &one)};
    for (const struct record *sum = sums; sum < sums + 2; sum++) {
        CHECK_INT(success_age_ms(sum), 2 * MINUTE_MS, "a success on one server keeps its age");
        CHECK_INT(sum->last_success_end_ms, sum->once.done_end_ms, "also without --once");
        CHECK_INT(sum->now_ms - sum->history.runs[1].start_ms, 2 * MINUTE_MS, "and in the history");
        CHECK_INT(sum->last_run.fence, 3, "the last run has the largest fencing token");
        CHECK_INT(sum->runs_total, 3, "the runs of all servers are counted");
    }
}

static void test_missed_failure(struct record one, struct record other)
{
    add_run(&one, 1, 4 * MINUTE_MS, 1);
    add_run(&other, 2, 3 * MINUTE_MS, 0);
    add_run(&other, 3, 2 * MINUTE_MS, 1);
    add_run(&one, 4, MINUTE_MS, 0);
    const struct record sum = merged(&one, &other);
    CHECK_INT(sum.now_ms - sum.last_failure.start_ms, 2 * MINUTE_MS, "a failure keeps its age");
    CHECK_INT(sum.failures_total, 2, "the failures of all servers are counted");
    CHECK_INT(success_age_ms(&sum), MINUTE_MS, "an older success does not replace a newer one");
}

static void test_missed_request(struct record one, struct record other)
{
    add_run(&other, 1, 4 * MINUTE_MS, 1);
    add_run(&one, 2, 3 * MINUTE_MS, 1);
    one.once.last_request.start_ms = one.last_run.start_ms;
    other.once.last_request.start_ms = other.now_ms - MINUTE_MS;
    history_add_host(&other.history,
                     &(struct host){.asked_ms = other.now_ms - MINUTE_MS, .name = "web2"});
    const struct record sum = merged(&one, &other);
    CHECK_INT(sum.now_ms - sum.once.last_request.start_ms, MINUTE_MS,
              "the last request keeps its age");
    CHECK_INT(sum.now_ms - sum.history.hosts[0].asked_ms, MINUTE_MS, "also that of each host");
    CHECK(sum.last_success_end_ms == 0 && sum.once.done_end_ms == 0,
          "the difference between the clocks is not mistaken for a success");
}

/* Version 0.1.0 did not record the fencing token of a run. */
static void test_old_records(struct record one, struct record other)
{
    add_run(&one, 0, 2 * MINUTE_MS, 0);
    add_run(&other, 0, 2 * MINUTE_MS, 0);
    add_run(&other, 0, MINUTE_MS, 7);
    CHECK_INT(merged(&one, &other).last_run.status, 7, "without fencing tokens, the age decides");
    CHECK_INT(merged(&other, &one).last_run.status, 7, "in any order of the servers");
    one.history.runs[0].start_ms++;
    CHECK_INT(merged(&one, &other).runs_total, 2, "a run counts once, although its times differ");
}

static void test_failures_since_success(struct record one, struct record other)
{
    add_run(&one, 1, 2 * MINUTE_MS, 0);
    add_run(&other, 1, 2 * MINUTE_MS - 1, 0);
    add_run(&one, 2, MINUTE_MS, 1);
    one.once.failures_since_done = 1;
    CHECK_INT(merged(&one, &other).once.failures_since_done, 1,
              "a failure after a common success counts");
    CHECK_INT(merged(&other, &one).once.failures_since_done, 1,
              "also if the first server has missed it");
}

int main(void)
{
    for (int64_t ahead_ms = -HOUR_MS; ahead_ms <= HOUR_MS; ahead_ms += HOUR_MS) {
        const struct record one = server_with_clock(SECOND_MS);
        const struct record other = server_with_clock(ahead_ms);
        test_missed_success(one, other);
        test_missed_failure(one, other);
        test_failures_since_success(one, other);
        test_missed_request(one, other);
        test_old_records(one, other);
    }
    return check_done();
}
