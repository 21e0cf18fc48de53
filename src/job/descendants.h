/*
 * The processes of a job. redislock is a subreaper, so they stay its descendants, even after a
 * double fork and setsid(2). Children that redislock had before it started the command do not
 * belong to the job. If the system refuses a subreaper, orphans go to another process, and only
 * those in the command's own process group can be recognized.
 *
 * A watchdog process sends only CONT to that of an inner run, which ends by itself after its job.
 *
 * Like those of process.h, these functions do not use malloc.
 */
#ifndef REDISLOCK_JOB_DESCENDANTS_H
#define REDISLOCK_JOB_DESCENDANTS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/text.h"
#include "job/process.h"

struct descendants {
    pid_t root;
    pid_t except;     /* a child of root that does not count: the watchdog process; 0: none */
    int64_t since_ms; /* clock_boot_ms when the job was started: older children do not count */
    pid_t first; /* of the children that started in the same tick, those before it do not count */
    pid_t group; /* its orphans count as children of a root that cannot adopt them; 0: none */
    /*
     * NULL, or "NAME=value" strings that a child of root must have in its environment. An ending
     * process may not show them, so its children then count as children of root already.
     */
    char *const *markers;
};

/* Makes this process a subreaper. Returns false if the system refuses that, as qemu-user does. */
bool descendants_adopt_orphans(void);

/* The warning for such a system. */
#define DESCENDANTS_NOT_ADOPTED                                                                    \
    "this system does not let redislock adopt orphans (PR_SET_CHILD_SUBREAPER), so those outside " \
    "of the command's own process group can outlive the lock"

/* As process_table_read, but includes hidden descendants. Only the descendants have a mark. */
bool descendants_find(const struct descendants *who, struct process_table *table);

/*
 * Sends `signal` to every running descendant outside of process group `except_group` (0: to all),
 * and returns the number of running descendants, inside and outside of the group. `signal` 0 only
 * counts. Returns -1 if /proc cannot be read or if there is no memory.
 *
 * One pass can miss a process whose parent is just ending, so 0 must be confirmed by a second call.
 */
int descendants_signal(const struct descendants *who, int signal, pid_t except_group);

/* Sends `signal` only to the descendants in one process group. Returns the same. */
int descendants_signal_group(const struct descendants *who, int signal, pid_t group);

/*
 * Sends `signal` to the running processes of `table` that have `mark`, and returns their number.
 */
int descendants_signal_marked(const struct process_table *table, unsigned mark, int signal);

/* Returns true if `process` is a child of the root, or an orphan that counts as one. */
bool descendants_is_below_root(const struct descendants *who, const struct process *process);

/* Returns true if it counts as a child of the root (see also `markers`), and belongs to the job. */
bool descendants_is_child(const struct descendants *who, const struct process *process);

/*
 * Returns true if the root certainly has no descendant besides `except` and `command` (0: it has
 * been reaped). This is much faster than a search if the host has many processes.
 */
bool descendants_are_only(const struct descendants *who, pid_t command);

/* Returns true if this process has no children, not even adopted ones. Works without /proc. */
bool descendants_have_ended(void);

/*
 * Returns true if this process has a child in `group`, so that the number cannot belong to a later
 * group. Works without /proc.
 */
bool descendants_are_in_group(pid_t group);

/* As descendants_signal with 0, and adds "sleep (4711), …" to `names`. */
int descendants_name(const struct descendants *who, struct text *names);

#endif
