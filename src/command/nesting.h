/* A redislock that a job has started for the lock of that job. */
#ifndef REDISLOCK_COMMAND_NESTING_H
#define REDISLOCK_COMMAND_NESTING_H

#include <stdbool.h>

#include "cli/config.h"
#include "lock/lock.h"

/*
 * Call this after lock_acquire has returned LOCK_HELD. Returns true if the holder waits for this
 * process, so that waiting for the lock would be a deadlock. With --wait, that result takes half a
 * second, in which the job may still detach this process.
 */
bool nesting_detect_deadlock(struct lock *lock, const struct config *config);

#endif
