/*
 * The test locks of --doctor. No job may use their name, because its record is deleted afterwards.
 */
#ifndef REDISLOCK_ADMIN_DOCTOR_LOCKS_H
#define REDISLOCK_ADMIN_DOCTOR_LOCKS_H

#include "admin/doctor/report.h"
#include "lock/lock.h"

/* Acquires, renews and releases a lock, and waits for it. `what` is its name in the output. Returns true if this works. */
bool doctor_locks_try(struct doctor *doctor, const struct lock_settings *settings,
                      const char *what);

/* Imitates three runs with --once: the first fails, the second succeeds, the third is skipped. */
void doctor_locks_try_once(struct doctor *doctor, const struct lock_settings *settings);

#endif
