/*
 * A session is the use of one lock, from the first attempt to acquire it until its release. A run,
 * --attach and --acquire use it in the same way:
 *
 *     struct session session;
 *     int status = session_open(&session, config, getpid(), "./report.sh");
 *     if (status == STATUS_OK)
 *         status = session_acquire(&session);
 *     if (status == STATUS_OK) {
 *         ... the work; renewal.h renews the lock ...
 *         session_release(&session, &record, false);
 *     }
 *     session_close(&session);
 *
 * These functions print what has happened. A status other than STATUS_OK is the exit status of
 * redislock, except that a run exits with 0 if `skipped` is set.
 */
#ifndef REDISLOCK_COMMAND_SESSION_H
#define REDISLOCK_COMMAND_SESSION_H

#include <stdbool.h>
#include <sys/types.h>

#include "cli/config.h"
#include "command/report.h"
#include "job/signals.h"
#include "lock/lease.h"
#include "lock/lock.h"

struct session {
    const struct config *config;
    struct signals signals; /* blocked by session_open */
    struct lease lease;
    struct lock *lock;
    bool locked;  /* false before it is acquired, after its release, and after --on-error run */
    bool skipped; /* the lock was not acquired, but a run exits with 0, as with --once */
    bool held_by_own_job; /* the holder has started this redislock, and waits for it */
    int signal; /* that was sent to redislock and has ended the wait or the command; 0: none */
    int64_t requested_ms;   /* when redislock was started (clock_boot_ms) */
    struct waiting waiting; /* private */
};

/*
 * Blocks signals and opens the lock. Other hosts see `pid` and `command` as its holder. Does not
 * connect.
 */
int session_open(struct session *session, const struct config *config, pid_t pid,
                 const char *command);

/*
 * Always call this after session_open, even if it has failed. If `signal` is set, ends this process
 * with the same signal.
 */
void session_close(struct session *session);

/*
 * Waits for --jitter, then acquires the lock, or waits for it as long as --wait allows. After
 * STATUS_OK the work may begin: with the lock, or without it if `locked` is false.
 */
int session_acquire(struct session *session);

/*
 * Returns 128 + N if a signal has asked redislock to end before the work has begun, or else
 * STATUS_OK.
 */
int session_take_signal(struct session *session);

/*
 * Releases the lock if it is held. If it had been lost, prints a warning and sends the event "lost".
 * `record` is as in lock_release. `loss_reported`: the caller has already reported the loss.
 */
void session_release(struct session *session, const struct lock_run_record *record,
                     bool loss_reported);

/* Returns the number of the slot for the command: 1..N with --slots, or else 0. */
int session_slot(const struct session *session);

/*
 * For commands that use a lock without a session.
 */

/* Returns the settings for one of the servers of `config`. */
struct server_settings session_server(const struct config *config, const struct url *url);

/* Returns the settings of the lock that `config` describes. */
struct lock_settings session_lock_settings(const struct config *config, const struct lease *lease);

/*
 * Makes the lease that `config` describes. If --ttl is too short, returns the exit status and adds
 * the reason to `why`.
 */
int session_make_lease(const struct config *config, struct lease *lease, struct text *why);

#endif
