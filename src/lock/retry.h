/*
 * Decides for all requests of a lock whether to try again, and when:
 *
 *     struct retry retry = retry_begin(lock, progress, deadline);
 *     do
 *         result = request(lock, retry_begin_attempt(&retry));
 *     while (retry_again(&retry, &result));
 */
#ifndef REDISLOCK_LOCK_RETRY_H
#define REDISLOCK_LOCK_RETRY_H

#include "lock/common.h"

struct retry {
    struct lock *lock;
    const struct lock_progress *progress;
    struct deadline deadline; /* of all attempts */
    struct deadline attempt;
    struct backoff backoff;
    bool is_holder; /* set this for short delays: a holder must return before the other runs */
    int64_t unknown_until_ms; /* set this to treat unknown errors as temporary until then */
    char refusal[512];        /* why a login was refused in any attempt; "": none was */
};

/*
 * Stores a failure and its reason in `lock`. Returns LOCK_UNAVAILABLE if the request is to be
 * repeated, otherwise LOCK_FAILED.
 */
enum lock_result retry_note_failure(struct lock *lock, enum failure failure, const char *why);

/* `progress` may be NULL. */
struct retry retry_begin(struct lock *lock, const struct lock_progress *progress,
                         struct deadline deadline);

/* Returns the deadline of the next attempt. */
struct deadline *retry_begin_attempt(struct retry *retry);

/*
 * After a temporary failure, reports it, waits, and returns true if there is time for another
 * attempt. Otherwise `*result` is final. It becomes LOCK_FAILED after a signal, and if a login was
 * refused, for which --on-error must not apply.
 */
bool retry_again(struct retry *retry, enum lock_result *result);

#endif
