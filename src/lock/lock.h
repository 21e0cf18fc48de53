/*
 * A lock in Redis, on one server or on a majority of several.
 *
 *     struct lock *lock = lock_open(&settings);
 *     if (lock_acquire(lock, true, NULL, &deadline) == LOCK_OK) {
 *         ... the job; lock_renew() at lock_renew_at() ...
 *         lock_release(lock, &record, NULL, &deadline);
 *     }
 *     lock_close(lock);
 *
 * The functions return when they have a result, or at the deadline. common.h describes the
 * results and the fields of struct lock, which contain the details. Nothing is printed. Only one
 * thread may use a lock at a time.
 */
#ifndef REDISLOCK_LOCK_LOCK_H
#define REDISLOCK_LOCK_LOCK_H

#include "lock/common.h"

/*
 * Does not connect. Returns NULL if memory runs out, or if settings->value is not the value of a
 * lock.
 */
struct lock *lock_open(const struct lock_settings *settings);

/* Does not release the lock. */
void lock_close(struct lock *lock);

/*
 * Acquires the lock. If no server works, tries again until the deadline. With `count_skip`, the
 * server counts a skipped run if the lock is held. `progress` may be NULL.
 *
 * A missing lock is first left to its holder, even beyond the deadline: see missing_holder.h.
 */
enum lock_result lock_acquire(struct lock *lock, bool count_skip,
                              const struct lock_progress *progress,
                              const struct deadline *deadline);

/*
 * Waits for the lock after LOCK_HELD, first come, first served. A waiter keeps its position if it
 * loses the connection. Gives up if no server works for `connect_ms`, which can be CLOCK_NEVER.
 *
 * At the deadline, returns LOCK_HELD, or LOCK_UNAVAILABLE if there was no answer to the last
 * request.
 */
enum lock_result lock_wait(struct lock *lock, const struct lock_progress *progress,
                           int64_t connect_ms, const struct deadline *deadline);

/*
 * Makes one attempt to renew the lock. If its key is missing, but no other run
 * can have held the lock in the meantime, it is restored. It is not restored with
 * settings->no_restore, or when it is time to stop the job.
 *
 * The results for which lock_is_lost is true only come from a server that accepts writes. After any
 * other failure, even LOCK_FAILED, try again.
 */
enum lock_result lock_renew(struct lock *lock, const struct deadline *deadline);

/* Renews the lock for --extend. If no server works, tries again until the deadline. */
enum lock_result lock_extend(struct lock *lock, const struct deadline *deadline);

/* Returns when the next renewal is due. That is soon if a server of a quorum lacks the lock. */
int64_t lock_renew_at(const struct lock *lock);

/*
 * Call this after a renewal, so that other runs can wake this holder if its key is missing. That is
 * optional, so there is no error. Returns false if the attempt has cost a connection.
 */
bool lock_listen(struct lock *lock, const struct deadline *deadline);

/*
 * Fills one entry for each server, and returns their number. If poll(2) reports an event for one,
 * the server has closed the connection or sent a message. The lock may be missing, so renew it.
 */
int lock_watch(const struct lock *lock, struct pollfd sockets[LOCK_SERVERS_MAX]);

/* Returns until when the success of a job that ends now is reported during an outage. */
int64_t lock_report_until(const struct lock *lock);

/*
 * Releases the lock and records the run. With NULL, there was no run, and the minimum hold time
 * does not apply.
 *
 * Tries again until the deadline, but not longer than the lease is valid, or for a success until
 * lock_report_until. During the lease, a success is also repeated after an unknown error. A signal
 * can only end the delays and the later attempts. If the lock was lost before, lock_is_lost is true
 * for the result.
 */
enum lock_result lock_release(struct lock *lock, const struct lock_run_record *record,
                              const struct lock_progress *progress,
                              const struct deadline *deadline);

/*
 * Returns LOCK_OK if the lock is still held with settings->value, or by any holder with this
 * fencing token if there is no value.
 */
enum lock_result lock_check(struct lock *lock, int64_t fence, const struct deadline *deadline);

/*
 * Deletes the fencing token and the counters of this name. Only for names that are never used
 * again.
 */
void lock_forget(struct lock *lock);

/*
 * Returns the time limit for an attempt that usually gets `usual_ms`: more if the server was slow
 * before.
 */
int64_t lock_time_limit(const struct lock *lock, int64_t usual_ms);

#endif
