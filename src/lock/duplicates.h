/* Finds a server that a quorum names twice, and that would therefore have two votes. */
#ifndef REDISLOCK_LOCK_DUPLICATES_H
#define REDISLOCK_LOCK_DUPLICATES_H

#include "lock/voters.h"

/*
 * Returns true if only the run IDs can show a duplicate. In different databases, two addresses of
 * one server would both grant the lock.
 */
bool duplicates_need_ids(const struct voters *voters);

/* Requests the run IDs that are still unknown. A server may refuse that. */
void duplicates_read_ids(struct voters *voters, struct deadline deadline);

/*
 * Call this after a round of votes. Returns true, and fills `pair`, if two addresses seem to lead to
 * the same server. Without run IDs, they may also be a primary and its replica, which was promoted
 * during the round.
 */
bool duplicates_find(const struct voters *voters, const struct voter *pair[2]);

#endif
