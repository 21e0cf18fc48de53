/* Whether a job starts after these results of the attempts to acquire its lock. */
#include <signal.h>

#include "check.h"
#include "lock/retry.h"
#include "session_fixture.h"
#include "simulated_time.h"

/* What happens to an attempt. The last step is repeated. */
enum step {
    GRANTED,
    HELD,
    MISSING, /* it is granted, unless the request gives the holder a head start */
    DOWN,
    SILENT,
    OLD_PASSWORD,
    TERM, /* this signal arrives during the next step */
    END
};
#define STEPS(...) ((const enum step[]){__VA_ARGS__, END})

static struct run {
    const enum step *next;
    int status;
    bool has_lock;
    bool was_cancelled; /* since the last attempt */
    int skips;
    int64_t first_attempt_ms;
    int64_t duration_ms;
} run;

static enum step next_step(void)
{
    for (; *run.next == TERM; run.next++)
        (void)raise(SIGTERM);
    return run.next[1] == END ? *run.next : *run.next++;
}

static enum lock_result acquire(struct lock *lock, enum acquire_mode mode,
                                struct head_start head_start, const struct deadline *deadline)
{
    const enum step step = next_step();
    (void)mode;
    if (run.first_attempt_ms == 0)
        run.first_attempt_ms = simulated_ms;
    run.was_cancelled = false;
    if (step == SILENT || deadline->at_ms <= simulated_ms)
        return attempt_times_out(lock, deadline);
    if (step == DOWN)
        return attempt_fails(lock);
    if (step == OLD_PASSWORD)
        return retry_note_failure(lock, FAILURE_LOGIN_EXPIRED, "wrong password");
    if (step == HELD) {
        lock->was_refused = true;
        return LOCK_HELD;
    }
    return step == MISSING && head_start.outage_ms > 0 ? LOCK_HEAD_START : attempt_succeeds(lock);
}

static enum failure sleep_a_second(struct lock *lock, struct lock_wait *wait,
                                   const struct deadline *deadline)
{
    const struct deadline end = deadline_sooner(*deadline, simulated_ms + SECOND_MS);
    const enum failure failure = deadline_wait(-1, 0, &end);
    (void)lock;
    (void)wait;
    return failure == FAILURE_LATE && end.at_ms < deadline->at_ms ? NO_FAILURE : failure;
}

static void cancel(struct lock *lock, bool count_skip)
{
    (void)lock;
    run.was_cancelled = true;
    run.skips += count_skip;
}

static struct run start(const char *const *arguments, const enum step *steps)
{
    const int64_t began_ms = simulated_ms;
    struct session session;
    struct lock_functions *functions = session_fixture_open(&session, arguments);
    functions->acquire = acquire;
    functions->sleep = sleep_a_second;
    functions->cancel = cancel;
    run = (struct run){.next = steps};
    run.status = session_acquire(&session);
    run.has_lock = session.locked;
    run.duration_ms = simulated_ms - began_ms;
    session.signal = 0; /* it would end this process */
    (void)session_fixture_close(&session);
    return run;
}

static void test_running_without_a_lock(void)
{
    const char *const *line = WORDS("--on-error=run", "--connect-timeout=5s", "-w1m", RUN);
    const struct run seen = start(line, STEPS(DOWN));
    CHECK(seen.status == STATUS_OK && !seen.has_lock, "--on-error run does not need a server");
    CHECK_INT(seen.duration_ms, 5 * SECOND_MS, "the job starts after --connect-timeout");
    CHECK_INT(start(line, STEPS(HELD, DOWN)).status, STATUS_UNAVAILABLE,
              "it does not start beside a known holder");
    CHECK_INT(start(line, STEPS(OLD_PASSWORD, DOWN)).status, STATUS_DENIED,
              "it does not start if an earlier login was refused");
}

static void test_end_of_the_wait(void)
{
    struct run seen = start(WORDS("-w1100ms", RUN), STEPS(HELD, HELD, SILENT));
    CHECK_INT(seen.status, STATUS_HELD, "a last request with little time does not show an outage");
    CHECK_INT(seen.skips, 1, "the run counts as skipped");
    seen = start(WORDS("-w1m", RUN), STEPS(HELD, HELD, SILENT));
    CHECK_INT(seen.status, STATUS_UNAVAILABLE, "a server that stays silent is an outage");
    CHECK_INT(seen.skips, 0, "that run does not count as skipped");
    CHECK_INT(seen.duration_ms, MINUTE_MS, "it tries for the whole wait");
    CHECK(start(WORDS("-w1ms", RUN), STEPS(DOWN, GRANTED)).has_lock,
          "a very short wait leaves time to reach the server");
    seen = start(WORDS("--jitter=24h", "-w1m", RUN), STEPS(HELD));
    CHECK_INT(simulated_ms - seen.first_attempt_ms, MINUTE_MS, "the wait begins after --jitter");
}

static void test_time_to_reach_the_server(void)
{
    const struct {
        const char *const *arguments;
        int64_t duration_ms;
        const char *fact;
    } cases[] = {
        {WORDS(RUN), 10 * SECOND_MS, "a run tries for 10 s to reach the server"},
        {WORDS("-w1h", RUN), HOUR_MS, "with -w, it tries for the whole wait"},
        {WORDS("-w1h", "--on-error=skip", RUN), HOUR_MS, "also with --on-error skip"},
        {WORDS("-w1h", "--on-error=run", RUN), 10 * SECOND_MS, "but not with --on-error run"},
        {WORDS("-w1h", "--connect-timeout=1m", RUN), MINUTE_MS, "or with --connect-timeout"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        CHECK_INT(start(cases[i].arguments, STEPS(DOWN)).duration_ms, cases[i].duration_ms, "%s",
                  cases[i].fact);
}

static void test_head_start(void)
{
    CHECK_INT(start(WORDS(RUN), STEPS(MISSING)).duration_ms, 0, "a free lock is taken at once");
    struct run seen = start(WORDS("--connect-timeout=100ms", RUN), STEPS(DOWN, MISSING));
    CHECK(seen.duration_ms > 300, "after an outage, a missing lock is first left to its holder");
    CHECK(seen.has_lock, "then the job starts, even after --connect-timeout");
    CHECK_INT(start(WORDS(RUN), STEPS(DOWN, MISSING, HELD)).status, STATUS_HELD,
              "it does not start if the holder has returned");
    seen = start(WORDS("--once=1h", "-w1s", RUN), STEPS(HELD, DOWN, MISSING));
    CHECK(seen.has_lock && seen.duration_ms < SECOND_MS, "the head start does not exceed a wait");
}

static void check_interrupted(const char *const *arguments, const enum step *steps,
                              const char *when)
{
    const struct run seen = start(arguments, steps);
    CHECK_INT(seen.status, STATUS_SIGNAL + SIGTERM, "TERM %s prevents the job", when);
    CHECK(seen.was_cancelled && seen.skips == 0, "the attempt is cancelled, and is not counted");
}

static void test_signals(void)
{
    const char *const *line = WORDS("--on-error=run", "-w1m", RUN);
    sigset_t term;
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    sigprocmask(SIG_BLOCK, &term, NULL);
    check_interrupted(line, STEPS(TERM, SILENT, GRANTED), "during a request");
    check_interrupted(line, STEPS(TERM, DOWN, GRANTED), "between two attempts");
    check_interrupted(line, STEPS(DOWN, TERM, MISSING), "during a head start");
    check_interrupted(line, STEPS(HELD, TERM, HELD, GRANTED), "in the queue");
    (void)raise(SIGTERM);
    CHECK_INT(start(WORDS("--jitter=1m", RUN), STEPS(GRANTED)).status, STATUS_SIGNAL + SIGTERM,
              "TERM during --jitter prevents the job");
}

int main(void)
{
    fixture_begin();
    test_running_without_a_lock();
    test_end_of_the_wait();
    test_time_to_reach_the_server();
    test_head_start();
    test_signals();
    fixture_end();
    return check_done();
}
