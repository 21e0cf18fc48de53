/*
 * Times, deadlines, and the delays between attempts.
 *
 * Every deadline is a time of clock_boot_ms. Functions that may wait receive a struct deadline,
 * which also contains a descriptor that ends the wait early, for example when a signal arrives.
 */
#ifndef REDISLOCK_BASE_CLOCK_H
#define REDISLOCK_BASE_CLOCK_H

#include <poll.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/failure.h"

#define CLOCK_NEVER INT64_MAX

/*
 * Returns the milliseconds since boot, including the time in suspend (CLOCK_BOOTTIME).
 * CLOCK_MONOTONIC would stop in suspend, but the keys in Redis expire during that time.
 */
int64_t clock_boot_ms(void);

/*
 * Returns the milliseconds since 1970. Use it only for output and records, because this clock can
 * be set.
 */
int64_t clock_wall_ms(void);

/* Return the smaller and the larger of two times or durations. */
int64_t clock_min(int64_t a_ms, int64_t b_ms);
int64_t clock_max(int64_t a_ms, int64_t b_ms);

/*
 * Opens a timerfd that becomes readable at `at_ms`, as with clock_timer_set. Returns -1 with errno
 * on failure.
 */
int clock_timer_open(int64_t at_ms);

/*
 * Makes `timer` readable at `at_ms`, or at once if that time has passed. CLOCK_NEVER stops the
 * timer. Setting it again also cancels an expiry that has not been read yet.
 */
void clock_timer_set(int timer, int64_t at_ms);

/*
 * Returns true if `timer` has expired, and resets it. Call this after poll(2): another thread may
 * have set the timer again since then.
 */
bool clock_timer_take_expiry(int timer);

/* Returns the time until `at_ms` as a timeout for poll(2). */
int clock_poll_timeout(int64_t at_ms);

struct deadline {
    int64_t at_ms; /* CLOCK_NEVER: no limit */
    int wake_fd;   /* ends the wait when it becomes readable; -1: none */
};

/* Returns `deadline`, but not later than `at_ms`. */
struct deadline deadline_sooner(struct deadline deadline, int64_t at_ms);

/*
 * Waits until `fd` has one of poll(2)'s `events`, or has failed, which the next call on it reports.
 * Without a descriptor (-1), it only waits. Returns NO_FAILURE, FAILURE_LATE or FAILURE_INTERRUPTED;
 * the last one if wake_fd is readable too, so that a stream of replies cannot hide a signal.
 */
enum failure deadline_wait(int fd, short events, const struct deadline *deadline);

/* Does the same for several descriptors, from `waits[1]` on. It uses `waits[0]` for wake_fd. */
enum failure deadline_poll(struct pollfd *waits, nfds_t count, const struct deadline *deadline);

/*
 * Attempts that are repeated until a deadline:
 *
 *     struct backoff backoff = BACKOFF_START;
 *     do {
 *         struct deadline attempt = backoff_begin_attempt(&backoff, 0, deadline);
 *         done = try(&attempt);
 *     } while (!done && backoff_wait(&backoff, deadline) == NO_FAILURE);
 */
struct backoff {
    int64_t delay_ms;   /* length of the next delay */
    int64_t attempt_ms; /* time limit of an attempt */
    int64_t until_ms;   /* deadline of the last attempt; 0: there was none */
};

/*
 * The first attempt ends within a second, so that -v soon reports a server that does not respond.
 */
#define BACKOFF_START ((struct backoff){50, 900, 0})

/*
 * Returns the deadline of the next attempt, which lasts at least `least_ms`. If the last attempt
 * has timed out, the next one may take twice as long, because the server may only be slow.
 */
struct deadline backoff_begin_attempt(struct backoff *backoff, int64_t least_ms,
                                      const struct deadline *deadline);

/*
 * Waits before the next attempt. Each delay is twice as long as the one before, up to a second.
 * Returns NO_FAILURE if the delay is over, otherwise FAILURE_LATE or FAILURE_INTERRUPTED.
 */
enum failure backoff_wait(struct backoff *backoff, const struct deadline *deadline);

/*
 * Returns `ms` plus or minus up to CLOCK_JITTER_PERCENT, so that hosts which failed at the same
 * time do not return at the same time.
 */
int64_t clock_jitter(int64_t ms);

#define CLOCK_JITTER_PERCENT 20
#define CLOCK_JITTER_MAX(ms) ((ms) * (100 + CLOCK_JITTER_PERCENT) / 100)

#endif
