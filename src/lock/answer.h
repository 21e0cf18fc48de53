/* Reads the replies of the scripts into the fields of a lock on one server. */
#ifndef REDISLOCK_LOCK_ANSWER_H
#define REDISLOCK_LOCK_ANSWER_H

#include "lock/common.h"

/* Returns true if ACQUIRE has only reported that the pause was lost, and must be repeated. */
bool answer_is_lost_pause(const struct reply *reply);

/* Reads the reply to ACQUIRE. After LOCK_OK, its second item is a string: the value. */
enum lock_result answer_read_acquire(struct lock *lock, const struct reply *reply);

/* Reads the reply to any request of a holder, and decides whether the lock is still ours. */
enum lock_result answer_read_ownership(struct lock *lock, const struct reply *reply);

/* Returns the number at `index`, or `otherwise` if there is none. */
int64_t answer_number(const struct reply *reply, size_t index, int64_t otherwise);

/* Stores that a reply was not as expected. Returns LOCK_FAILED. */
enum lock_result answer_reject(struct lock *lock);

#endif
