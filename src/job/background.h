/* Starts the background process of --attach. */
#ifndef REDISLOCK_JOB_BACKGROUND_H
#define REDISLOCK_JOB_BACKGROUND_H

#include <sys/types.h>

/*
 * Starts a process that continues after redislock has returned to its caller. It calls `body` and
 * exits with the status that this returns. It has a session of its own, / as its directory, and
 * /dev/null as stdin, stdout and stderr. Of the inherited descriptors it keeps only `kept` (-1:
 * none). Descriptors with FD_CLOEXEC stay open. No second thread may use a lock. Returns the PID,
 * or -1 with errno.
 */
pid_t background_start(int (*body)(void *context), void *context, int kept);

#endif
