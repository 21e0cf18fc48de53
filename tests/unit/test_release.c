/* How often and for how long a holder tries to release its lock during an outage. */
#include "check.h"
#include "lock/retry.h"
#include "session_fixture.h"
#include "simulated_time.h"

enum outage { REFUSING, SILENT, UNKNOWN_ERROR };

static const struct lock_run_record success = {.succeeded = true};
static const struct lock_run_record failure = {.status = 1};

static struct attempts {
    enum outage outage;
    int64_t last_ms;
    int64_t longest_interval_ms;
    int64_t total_ms;
    const char *messages;
} attempts;

static enum lock_result release(struct lock *lock, const struct lock_run_record *record,
                                const struct deadline *deadline)
{
    (void)record;
    attempts.longest_interval_ms =
        clock_max(attempts.longest_interval_ms, simulated_ms - attempts.last_ms);
    attempts.last_ms = simulated_ms;
    if (attempts.outage == UNKNOWN_ERROR)
        return retry_note_failure(lock, FAILURE_NONSENSE, "ERR unknown");
    return attempts.outage == SILENT ? attempt_times_out(lock, deadline) : attempt_fails(lock);
}

static struct attempts release_during(enum outage outage, const struct lock_run_record *record,
                                      const char *const *arguments)
{
    const int64_t began_ms = simulated_ms;
    struct session session;
    attempts = (struct attempts){.outage = outage, .last_ms = began_ms};
    session_fixture_hold(&session, arguments)->release = release;
    session_release(&session, record, false);
    attempts.total_ms = simulated_ms - began_ms;
    attempts.messages = session_fixture_close(&session);
    return attempts;
}

/* After an outage, new runs leave a missing lock to its holder for at least 320 ms. */
static void test_intervals(void)
{
    const char *const *line = WORDS("--once=1h", RUN);
    int64_t interval_ms = release_during(REFUSING, &success, line).longest_interval_ms;
    CHECK(interval_ms > 0 && interval_ms < 320, "a holder returns before new runs take its lock");
    interval_ms = release_during(SILENT, &success, line).longest_interval_ms;
    CHECK(interval_ms > 0 && interval_ms < 4000, "a holder connects again before TCP would do so");
}

static void test_duration(void)
{
    const struct lease lease = lease_make(MINUTE_MS, LEASE_GRACE_DEFAULT);
    const int64_t lease_ms = lease_valid_until(&lease, 0);
    const struct {
        const struct lock_run_record *record;
        const char *const *arguments;
        int64_t total_ms;
        const char *fact;
    } cases[] = {
        {&success, WORDS("--once=10m", RUN), lease_ms, "a success is reported during the lease"},
        {&success, WORDS("--once=10m", "-w5m", RUN), 5 * MINUTE_MS, "or while other hosts wait"},
        {&success, WORDS("--once=10m", "-w1s", RUN), lease_ms, "a short wait does not shorten it"},
        {&success, WORDS("--once=10m", "-w1h", RUN), 60 * MINUTE_MS, "even beyond --once"},
        {&success, WORDS("--once=10m", "-winf", RUN), 10 * MINUTE_MS, "--once limits -w inf"},
        {&success, WORDS("--once=10m", "-w5m", "--connect-timeout=5s", RUN), lease_ms,
         "with --connect-timeout, the other hosts do not wait for the server"},
        {&success, WORDS("--once=10m", "-w5m", "--on-error=run", RUN), lease_ms,
         "the same applies to --on-error run"},
        {&failure, WORDS("--once=10m", "-w5m", RUN), lease_ms,
         "a failure is only reported during the lease"},
        {NULL, WORDS("--once=10m", "-w5m", RUN), lease_ms, "also a job that has not started"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        CHECK_INT(release_during(REFUSING, cases[i].record, cases[i].arguments).total_ms,
                  cases[i].total_ms, "%s", cases[i].fact);
}

static int64_t report_ms_after(int64_t job_ms, const char *const *arguments)
{
    struct session session;
    attempts = (struct attempts){.outage = REFUSING};
    session_fixture_hold(&session, arguments)->release = release;
    simulated_ms += job_ms;
    const int64_t ended_ms = simulated_ms;
    session.lock->confirmed_ms = ended_ms;
    session_release(&session, &success, false);
    (void)session_fixture_close(&session);
    return simulated_ms - ended_ms;
}

static void test_long_jobs(void)
{
    const char *const *line = WORDS("--once=1h", "-w10m", RUN);
    CHECK_INT(report_ms_after(30 * MINUTE_MS, line), 10 * MINUTE_MS,
              "-w counts from the job's end");
    CHECK_INT(report_ms_after(55 * MINUTE_MS, line), 5 * MINUTE_MS,
              "--once counts from the request");
    CHECK_INT(report_ms_after(420 * MINUTE_MS, WORDS("--once=6h", "-w15h", RUN)), 480 * MINUTE_MS,
              "a -w that is longer than --once counts from the request");
}

static void test_unknown_errors(void)
{
    const char *const *line = WORDS("--once=1h", "-w1h", RUN);
    int64_t total_ms = release_during(UNKNOWN_ERROR, &success, line).total_ms;
    CHECK(total_ms > MINUTE_MS - 2000 && total_ms < MINUTE_MS + 1000,
          "after an unknown error, a success is reported until the lease ends");
    CHECK_INT(release_during(UNKNOWN_ERROR, &failure, line).total_ms, 0, "a failure only once");
}

static void test_warnings(void)
{
    const char *const *line = WORDS("--once=1h", RUN);
    CHECK_CONTAINS(release_during(REFUSING, &success, line).messages, "may then run the job again",
                   "a success that is not reported warns of a second job");
    CHECK_CONTAINS(release_during(REFUSING, &failure, line).messages, "it will expire\n",
                   "a failure does not");
}

int main(void)
{
    fixture_begin();
    test_intervals();
    test_duration();
    test_long_jobs();
    test_unknown_errors();
    test_warnings();
    fixture_end();
    return check_done();
}
