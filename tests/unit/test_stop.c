/* When a job receives its signals, and when it counts as ended, so that its lock is released. */
#include <signal.h>

#include "check.h"
#include "job/stop.h"
#include "simulated_time.h"

#define GRACE_MS (10 * SECOND_MS)

struct job {
    const char
        *found;       /* by each call: '0' or '1' process, '?': unknown; the last one is repeated */
    int fatal_signal; /* 0: it survives all signals */
    int received[NSIG];
    int reports;
    int64_t began_ms;
    int64_t killed_after_ms;
};

static struct job job_make(const char *found, int fatal_signal)
{
    return (struct job){.found = found, .fatal_signal = fatal_signal, .began_ms = simulated_ms};
}

static int signal_job(void *context, int signal)
{
    struct job *job = context;
    const char found = *job->found;
    job->found += job->found[1] != '\0';
    if (job->received[signal]++ == 0 && signal == SIGKILL)
        job->killed_after_ms = simulated_ms - job->began_ms;
    if (signal != 0 && signal == job->fatal_signal)
        job->found = "0";
    return found == '?' ? -1 : found - '0';
}

static void report_survivors(void *context)
{
    struct job *job = context;
    job->reports++;
}

/* Drives the steps for up to a minute. Returns true if the job has ended. */
static bool completes(struct stop *stop)
{
    const int64_t until_ms = simulated_ms + MINUTE_MS;
    while (!stop_is_complete(stop) && stop_due_at(stop) < until_ms) {
        simulated_ms = stop_due_at(stop);
        stop_advance(stop);
    }
    return stop_is_complete(stop);
}

static struct stop terminate(struct job *job)
{
    struct stop stop = stop_make(signal_job, report_survivors, job);
    stop_begin(&stop, SIGTERM);
    return stop;
}

static void test_grace_period(void)
{
    struct job job = job_make("1", SIGTERM);
    struct stop stop = terminate(&job);
    stop_kill_within(&stop, GRACE_MS);
    CHECK(completes(&stop) && job.received[SIGKILL] == 0, "a job that ends in time is not killed");
    CHECK_INT(job.received[SIGCONT], 1, "it is continued, because it may be suspended");

    job = job_make("1", SIGKILL);
    stop = terminate(&job);
    CHECK(!completes(&stop), "without a grace period, a job is never killed");
    CHECK_INT(job.received[SIGTERM], 1, "the stop signal is not repeated");

    job = job_make("1", SIGKILL);
    stop = terminate(&job);
    stop_kill_within(&stop, 2 * GRACE_MS);
    stop_kill_within(&stop, GRACE_MS);
    stop_kill_within(&stop, 3 * GRACE_MS);
    CHECK(completes(&stop) && job.reports == 0, "a job that KILL ends is not reported");
    CHECK_INT(job.killed_after_ms, GRACE_MS, "the shortest grace period applies");
}

static void test_survivors(void)
{
    struct job job = job_make("1", 0);
    struct stop stop = terminate(&job);
    stop_kill(&stop);
    stop_kill_within(&stop, GRACE_MS);
    CHECK(!completes(&stop), "a job that survives KILL has not ended");
    CHECK(job.received[SIGKILL] > 60, "KILL is repeated at least every second, for new processes");
    CHECK_INT(job.reports, 1, "the survivors are reported once");
}

static bool ends_after(const char *found)
{
    struct job job = job_make(found, 0);
    struct stop stop = stop_make(signal_job, report_survivors, &job);
    stop_follow(&stop);
    return completes(&stop);
}

static void test_searches(void)
{
    CHECK(ends_after("1001"), "a job has ended after two empty searches in a row");
    CHECK(!ends_after("010101"), "a single one may have missed a new process");
    CHECK(!ends_after("0?0?"), "a search that fails does not count as empty");
}

static void test_unattended(void)
{
    struct job job = job_make("1", 0);
    stop_unattended(signal_job, &job, GRACE_MS);
    CHECK_INT(job.killed_after_ms, GRACE_MS, "the watchdog process kills after the grace period");
    CHECK(job.received[SIGKILL] > 50, "it repeats KILL quickly, and then gives up");

    job = job_make("1110", 0);
    stop_unattended(signal_job, &job, GRACE_MS);
    CHECK(simulated_ms - job.began_ms < SECOND_MS, "it does not wait for a job that has ended");
}

int main(void)
{
    test_grace_period();
    test_survivors();
    test_searches();
    test_unattended();
    return check_done();
}
