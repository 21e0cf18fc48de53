/*
 * Counts the results of the servers of a quorum after a request. Nothing here sends a request, reads
 * a clock or changes a lock. The functions that find a server return NULL if there is none.
 */
#ifndef REDISLOCK_LOCK_VOTES_H
#define REDISLOCK_LOCK_VOTES_H

#include "lock/voters.h"

/* Returns the size of a majority of all configured servers, whether they can be reached or not. */
int votes_needed(const struct voters *voters);

/* Returns how many servers have this result. A server in STATE_REJOINED has no vote yet. */
int votes_count(const struct voters *voters, enum lock_result result);

/* Returns true if a majority has the result LOCK_OK. */
bool votes_have_majority(const struct voters *voters);

/* Returns when the first request with the result LOCK_OK was sent. The lease starts then. */
int64_t votes_confirmed_ms(const struct voters *voters);

/* Finds the first server with this result. */
const struct voter *votes_find(const struct voters *voters, enum lock_result result);

/* --- Failures and losses --- */

bool votes_are_interrupted(const struct voters *voters);

/* Finds a server whose request has failed, if possible only temporarily. */
const struct voter *votes_find_broken(const struct voters *voters);

/* Returns true if the request has failed on so many servers that the others are not a majority. */
bool votes_are_too_few(const struct voters *voters);

/*
 * Finds a server that has failed for good, or else one whose login has expired, if the others are
 * not a majority.
 */
const struct voter *votes_find_failed(const struct voters *voters);

/* Finds a server without our lock, if the others are not a majority. Prefers LOCK_TAKEN. */
const struct voter *votes_find_lost(const struct voters *voters);

/* --- After ACQUIRE --- */

/* Returns true if a majority has granted the lock, and no record forbids the run. */
bool votes_grant_lock(const struct voters *voters);

/* Return the largest fencing token and the latest attempt of the servers that have granted it. */
int64_t votes_largest_fence(const struct voters *voters);
struct lock_attempt votes_latest_attempt(const struct voters *voters);

/* Returns how many servers have granted or refused the lock. */
int votes_count_answers(const struct voters *voters);

/* Returns how many servers have refused the lock because this run holds it there. */
int votes_count_held_by(const struct voters *voters, const struct holder *holder);

/*
 * Finds a server with the result LOCK_HELD. It names the run that holds the lock on most servers,
 * because the others may only try to acquire it.
 */
const struct voter *votes_find_held(const struct voters *voters);

/*
 * If the lock was not granted, finds the server whose result is that of the whole quorum. NULL means
 * that too few servers have answered, and that another round may succeed.
 */
const struct voter *votes_find_refusal(const struct voters *voters);

/* Returns true if a majority has answered without a pause. */
bool votes_lack_pause(const struct voters *voters);

/* Returns the planned end of a pause that a server has lost, or 0 if it has ended on another one. */
int64_t votes_lost_pause_until(const struct voters *voters);

#endif
