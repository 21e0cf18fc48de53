/*
 * Starts the command as the caller of redislock would have started it: with the caller's signal
 * mask, ignored signals, terminal and environment, and with none of redislock's descriptors.
 */
#ifndef REDISLOCK_JOB_CHILD_H
#define REDISLOCK_JOB_CHILD_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/status.h"
#include "base/text.h"
#include "job/signals.h"
#include "job/watchdog.h"

#define CHILD_VARIABLES_BYTES 4096 /* for the variables that redislock adds */

struct child_environment {
    char **entries; /* NULL-terminated; contains the strings of the caller. NULL: no memory */
    char **added;   /* the last of them: those that belong to this run */
};

/*
 * Makes the environment of the command: that of the caller, and REDISLOCK_NAME, _LOCK_KEY, _FENCE
 * and _SLOT instead of those of an outer run. `key` NULL: there is no lock, so only the name is
 * added. `slot` 0: none. free() the `entries` at the end.
 */
struct child_environment child_environment_make(char *const *caller, const char *name,
                                                const char *key, int64_t fence, int slot);

/*
 * Adds the part of `command`, its argv[0], that may be stored in Redis. If there is no such file,
 * this ends before the first white space or "=", because a shell line may contain a password.
 */
void child_add_name(struct text *name, char *command);

struct child_request {
    char *const *argv; /* NULL-terminated; argv[0] is looked up in PATH */
    struct child_environment environment;
    const struct signals *signals;
    bool own_group; /* false: the command shares our process group, and so the terminal */
    const struct watchdog *watchdog; /* receives the command or its group */
    int64_t not_after_ms;            /* on clock_boot_ms; CLOCK_NEVER: no limit */
};

/*
 * Starts the command, and returns when it runs or has failed. It gets SIGKILL if the calling thread
 * ends, so only the main thread may call this. Returns
 *
 *     STATUS_OK              `*pid` is the process
 *     STATUS_NOT_FOUND       the command, or the interpreter of a script, does not exist
 *     STATUS_NOT_EXECUTABLE  it cannot be executed
 *     STATUS_OS              the system refuses a new process
 *     STATUS_LOST            the process was created after `not_after_ms`; it has ended
 *
 * and adds the reason to `why`, except for STATUS_LOST.
 */
enum exit_status child_start(const struct child_request *request, pid_t *pid, struct text *why);

#endif
