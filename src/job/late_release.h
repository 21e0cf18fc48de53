/*
 * Finds the scripts of this host that have ended, but whose lock from --attach is not released yet.
 * The caller of such a script may already have started the next run.
 *
 * Nothing is printed. If /proc or record locks are not available, no script is found.
 */
#ifndef REDISLOCK_JOB_LATE_RELEASE_H
#define REDISLOCK_JOB_LATE_RELEASE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/*
 * Announces that this process holds the lock `key` for `script`. Returns a descriptor, or -1. Close
 * it after the release. Do not search in this process, because that ends the announcement too.
 */
int late_release_announce(const char *key, pid_t script);

/* Returns true if `key` is still announced for any script that has ended. */
bool late_release_is_pending(const char *key);

/* Does the same for one script. `script` may be any number that a server has sent. */
bool late_release_is_pending_for(const char *key, int64_t script);

#endif
