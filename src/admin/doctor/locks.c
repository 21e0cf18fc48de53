/*
 * Acquires, renews and releases the test locks of --doctor. They use the same functions as jobs, so
 * they find problems that no question to the server shows.
 */
#include "admin/doctor/locks.h"

#include "lock/keys.h"
#include "redis/script.h"

#define WAIT_MS         200
#define ONCE_MS         (60 * 60 * 1000)
#define FAILING_ONCE_MS 100 /* short, because try_run sleeps for half of it after a failure */

_Static_assert(LOCK_FAILURE_HOLD_DIVISOR > 2,
               "a failed run has released the lock after that sleep");

struct trial {
    struct doctor *doctor;
    struct lock_settings settings;
    const char *what; /* "an exclusive lock" */
    bool has_waited;  /* the server has answered a waiter */
    enum polling_cause polling;
};

/* Returns true if a step had the result that it must have. Otherwise prints a failure. */
static bool passed(const struct trial *trial, const struct lock *lock, const char *step,
                   enum lock_result result, enum lock_result wanted)
{
    if (result == wanted)
        return true;
    bool has_failed = result == LOCK_FAILED || result == LOCK_UNAVAILABLE;
    char storage[1024];
    struct text why = TEXT_OVER(storage);
    text_addf(&why, "cannot %s %s: %s", step, trial->what,
              has_failed ? lock->why : "the result is wrong");
    if (has_failed)
        doctor_fail_request(trial->doctor, lock->failure, why.at);
    else
        doctor_fail(
            trial->doctor, STATUS_UNAVAILABLE,
            "%s; check that the server does not delete keys, and that it runs scripts like Redis",
            why.at);
    return false;
}

static struct lock *open_lock(const struct trial *trial)
{
    struct lock *lock = lock_open(&trial->settings);
    if (lock == NULL)
        doctor_fail_request(trial->doctor, FAILURE_OS, "out of memory");
    return lock;
}

static enum lock_result acquire(const struct trial *trial, struct lock *lock)
{
    const struct deadline deadline = doctor_deadline(trial->doctor);
    return lock_acquire(lock, false, NULL, &deadline);
}

static bool release(const struct trial *trial, struct lock *lock,
                    const struct lock_run_record *record)
{
    const struct deadline deadline = doctor_deadline(trial->doctor);
    return passed(trial, lock, record != NULL ? "record" : "release",
                  lock_release(lock, record, NULL, &deadline), LOCK_OK);
}

static void note_polling(void *context, const struct lock_blocker *blocker,
                         const struct lock_polling *polling)
{
    struct trial *trial = context;
    (void)blocker;
    trial->has_waited = true;
    trial->polling = polling->cause;
}

static enum lock_result wait_for(struct trial *trial, struct lock *lock, int64_t wait_ms)
{
    const struct lock_progress progress = {.refused = note_polling, .context = trial};
    const struct deadline deadline = {clock_boot_ms() + wait_ms, -1};
    return lock_wait(lock, &progress, trial->doctor->config->connect_timeout_ms, &deadline);
}

/* A slow server may not answer during a short wait, so the wait is repeated with more time. */
static enum lock_result wait_for_answer(struct trial *trial, struct lock *lock)
{
    const int64_t until_ms = doctor_deadline(trial->doctor).at_ms;
    for (int64_t wait_ms = WAIT_MS;; wait_ms *= 2) {
        enum lock_result result = wait_for(trial, lock, wait_ms);
        bool is_late = result == LOCK_UNAVAILABLE || (result == LOCK_HELD && !trial->has_waited);
        if (!is_late || clock_boot_ms() >= until_ms)
            return result;
    }
}

/* A second lock with the same name must be refused, and can wait. */
static void try_waiting(struct trial *trial)
{
    struct lock *other = open_lock(trial);
    if (other != NULL && passed(trial, other, "refuse", acquire(trial, other), LOCK_HELD) &&
        passed(trial, other, "wait for", wait_for_answer(trial, other), LOCK_HELD)) {
        if (!trial->has_waited)
            doctor_warn("cannot check the queue, because the server is too slow: increase "
                        "--connect-timeout");
        else if (trial->polling == POLLING_OFF)
            doctor_ok("waiting in the queue works");
        else if (trial->polling == POLLING_DENIED)
            doctor_warn("waiters poll, because the user may not use pub/sub: allow +multi +exec "
                        "+subscribe +unsubscribe +publish +pubsub and the channels %s*",
                        trial->settings.prefix);
        else
            doctor_warn("waiters poll, because the server refuses pub/sub in transactions or "
                        "scripts, so a job can start about two seconds late");
    }
    lock_close(other);
}

/* Uses a second connection and a script, as a new run does. Returns true if it finds a listener. */
static bool wake_holder(const struct trial *trial, const struct deadline *deadline)
{
    struct server *server = server_open(&trial->settings.server);
    struct keys keys;
    const struct reply *reply;
    int64_t listens = 0;
    keys_make(&keys, trial->settings.prefix, trial->settings.name, "");
    const struct script_call call = {.script = &SCRIPT_WAKE, .keys = keys.all};
    if (server != NULL && script_run(server, &reply, deadline, &call) == NO_FAILURE &&
        reply->count == 2)
        (void)reply_number(&reply->items[1], &listens);
    server_close(server);
    return listens == 1;
}

/* The holder must be able to subscribe, and must receive the message of another run. */
static void try_waking(const struct trial *trial, struct lock *lock)
{
    const struct reply *message;
    struct deadline deadline = deadline_sooner(doctor_deadline(trial->doctor), lock_renew_at(lock));
    (void)lock_listen(lock, &deadline);
    deadline = doctor_deadline(trial->doctor);
    if (server_channel(lock->server) != NULL && wake_holder(trial, &deadline) &&
        server_listen(lock->server, &message, &deadline) == NO_FAILURE)
        doctor_ok("a new run can wake a holder whose key is missing");
    else
        doctor_warn(
            "holders cannot be woken, so the protection against a second job after a flush, "
            "an eviction or --unlock is missing: use a server with pub/sub; with an ACL, allow "
            "+subscribe +unsubscribe +publish +pubsub and the channels %s*",
            trial->settings.prefix);
}

static bool use_lock(struct trial *trial, struct lock *lock)
{
    if (!passed(trial, lock, "acquire", acquire(trial, lock), LOCK_OK))
        return false;
    const struct deadline deadline = doctor_deadline(trial->doctor);
    bool renewed = passed(trial, lock, "renew", lock_renew(lock, &deadline), LOCK_OK);
    if (renewed && trial->settings.mode == LOCK_MODE_EXCLUSIVE &&
        trial->settings.server_count == 1) {
        try_waking(trial, lock);
        try_waiting(trial);
    }
    return release(trial, lock, NULL) && renewed;
}

bool doctor_locks_try(struct doctor *doctor, const struct lock_settings *settings, const char *what)
{
    struct trial trial = {.doctor = doctor, .settings = *settings, .what = what};
    struct lock *lock = open_lock(&trial);
    if (lock == NULL)
        return false;
    bool works = use_lock(&trial, lock);
    if (works)
        doctor_ok("%s can be acquired, renewed and released", what);
    lock_forget(lock); /* even a script that was refused in the middle may have written something */
    lock_close(lock);
    return works;
}

struct run {
    const char *step;
    int64_t once_ms;
    enum lock_result wanted;
    int status; /* of the imagined command */
};

static bool try_run(struct trial *trial, const struct run *run)
{
    const struct lock_run_record record = {.status = run->status, .succeeded = run->status == 0};
    trial->settings.once_ms = run->once_ms;
    trial->settings.requested_ms = clock_boot_ms();
    struct lock *lock = open_lock(trial);
    if (lock == NULL)
        return false;
    enum lock_result result = acquire(trial, lock);
    bool works = passed(trial, lock, run->step, result, run->wanted);
    if (result == LOCK_OK)
        works = release(trial, lock, &record) && works;
    if (!works || result == LOCK_DONE)
        lock_forget(lock);
    lock_close(lock);
    if (!record.succeeded)
        (void)deadline_wait(-1, 0, &(struct deadline){clock_boot_ms() + run->once_ms / 2, -1});
    return works;
}

void doctor_locks_try_once(struct doctor *doctor, const struct lock_settings *settings)
{
    static const struct run runs[] = {{"start", FAILING_ONCE_MS, LOCK_OK, 1},
                                      {"repeat", ONCE_MS, LOCK_OK, 0},
                                      {"skip", ONCE_MS, LOCK_DONE, 0}};
    struct trial trial = {.doctor = doctor, .settings = *settings, .what = "a job with --once"};
    for (size_t i = 0; i < sizeof(runs) / sizeof(runs[0]); i++)
        if (!try_run(&trial, &runs[i]))
            return;
    doctor_ok("a job with --once is repeated after a failure, and skipped after a success");
}
