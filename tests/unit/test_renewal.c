/* Whether the renewal thread keeps a job alive while some of its attempts fail. */
#include <stdlib.h>

#include "check.h"
#include "command/renewal.h"
#include "session_fixture.h"
#include "simulated_time.h"

#define SLOW_REPLY_MS    3000
#define DELAYED_REPLY_MS 600

/* What happens to an attempt. */
enum step {
    RENEWED,
    REFUSED,
    DROPPED, /* there is no reply */
    SLOW,    /* the reply takes SLOW_REPLY_MS */
    DELAYED, /* the reply takes DELAYED_REPLY_MS */
    FROZEN,  /* redislock is frozen until the time for KILL, and then it renews the lock */
    END      /* another run has the lock, which ends the thread */
};
#define STEPS(...) ((const enum step[]){__VA_ARGS__, END})

static struct job {
    const enum step *next;
    int stop_timer;
    int kill_timer;
    int renewals;
    int repetitions;  /* attempts that began directly after a renewal */
    bool was_stopped; /* the timer had expired at the start of an attempt */
    bool was_killed;
    const char *messages;
} job;

static enum lock_result renew(struct lock *lock, const struct deadline *deadline)
{
    const enum step step = *job.next++;
    job.was_stopped = job.was_stopped || simulated_expiry_ms(job.stop_timer) <= simulated_ms;
    job.was_killed = job.was_killed || simulated_expiry_ms(job.kill_timer) <= simulated_ms;
    job.repetitions += lock->confirmed_ms == simulated_ms;
    if (step == END)
        return LOCK_TAKEN;
    if (step == REFUSED)
        return attempt_fails(lock);
    if (step == DROPPED || (step == SLOW && deadline->at_ms < simulated_ms + SLOW_REPLY_MS))
        return attempt_times_out(lock, deadline);
    if (step == FROZEN)
        simulated_ms = simulated_expiry_ms(job.kill_timer);
    if (step == DELAYED)
        simulated_ms += DELAYED_REPLY_MS;
    job.renewals++;
    return attempt_succeeds(lock);
}

static struct job run_job(const char *const *arguments, const enum step *steps)
{
    struct session session;
    struct renewal renewal = {.session = NULL};
    session_fixture_hold(&session, arguments)->renew = renew;
    job = (struct job){.next = steps,
                       .stop_timer = clock_timer_open(lease_stop_at(&session.lease, simulated_ms)),
                       .kill_timer = clock_timer_open(lease_kill_at(&session.lease, simulated_ms))};
    int lost_fd = renewal_start(&renewal, &session, lock_renew_at(session.lock), job.stop_timer,
                                job.kill_timer);
    if (lost_fd < 0 || ppoll(&(struct pollfd){lost_fd, POLLIN, 0}, 1, NULL, NULL) != 1)
        abort();
    renewal_stop(&renewal);
    job.messages = session_fixture_close(&session);
    return job;
}

static void test_short_outages(void)
{
    const char *const *line = WORDS("-t9s", RUN);
    struct job seen = run_job(line, STEPS(DROPPED, RENEWED, DROPPED, REFUSED, REFUSED, RENEWED));
    CHECK(!seen.was_stopped, "each dropped connection leaves time for more attempts");
    CHECK_STRING(seen.messages, "", "an outage that ends in time is not reported");
    CHECK_INT(run_job(WORDS(RUN), STEPS(SLOW, SLOW)).renewals, 1,
              "a slow server gets more time after a timeout");
    CHECK_INT(run_job(WORDS(RUN), STEPS(REFUSED, SLOW)).renewals, 0, "but not after a refusal");
}

static void test_long_outages(void)
{
    const char *const *line = WORDS("-t9s", RUN);
    struct job seen = run_job(line, STEPS(DROPPED, DROPPED, DROPPED));
    CHECK(seen.was_stopped, "failed attempts do not postpone the stop of the job");
    CHECK_STRING(seen.messages, "redislock: job: cannot renew the lock: no answer in time\n",
                 "one warning gives the reason");
    seen = run_job(line, STEPS(DROPPED, DROPPED, RENEWED, DROPPED, DROPPED));
    CHECK_CONTAINS(seen.messages, "is being renewed again\nredislock: job: cannot renew",
                   "the end of an outage is reported, and so is the next outage");
}

static void test_delays(void)
{
    CHECK_INT(run_job(WORDS(RUN), STEPS(DELAYED, RENEWED, DELAYED, RENEWED)).repetitions, 2,
              "a slow renewal is repeated at once, and a fast one is not");
    CHECK_INT(run_job(WORDS(RUN), STEPS(DELAYED, DELAYED, DELAYED)).repetitions, 1,
              "a link that stays slow gets only one more renewal");
}

static void test_frozen(void)
{
    CHECK(run_job(WORDS(RUN), STEPS(FROZEN)).was_killed,
          "a late renewal does not hide that the watchdog process has killed the job");
    CHECK(!run_job(WORDS("--on-lost=warn", RUN), STEPS(FROZEN)).was_killed,
          "with --on-lost warn, a late renewal counts");
}

int main(void)
{
    fixture_begin();
    test_short_outages();
    test_long_outages();
    test_delays();
    test_frozen();
    fixture_end();
    return check_done();
}
