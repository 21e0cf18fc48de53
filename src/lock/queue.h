/* Waiting in the queue of one server. */
#ifndef REDISLOCK_LOCK_QUEUE_H
#define REDISLOCK_LOCK_QUEUE_H

#include "lock/common.h"

/* A waiter counts as alive for this long after its last request. */
#define QUEUE_POLL_LEASE_MS   5000
#define QUEUE_LISTEN_LEASE_MS 30000

/* See `sleep` in struct lock_functions. */
enum failure queue_sleep(struct lock *lock, struct lock_wait *wait,
                         const struct deadline *deadline);

#endif
