/*
 * Sends signals to the processes of a run, from redislock or from its watchdog process. The command
 * and its process group get them even if a search in /proc fails or finds nothing.
 */
#ifndef REDISLOCK_JOB_JOB_H
#define REDISLOCK_JOB_JOB_H

#include <stdbool.h>

#include "job/descendants.h"
#include "job/members.h"
#include "job/plan.h"

struct job {
    struct supervisor_plan *plan;
    struct members members;
};

struct descendants job_descendants(const struct supervisor_plan *plan);

/* Returns true if the job should be dead by now. This happens if redislock was frozen. */
bool job_is_overdue(const struct job *job);

/* Returns false if only the command gets this signal while it runs (--forward command). */
bool job_signal_reaches_group(const struct job *job, int signal);

/* Signals the running command and, depending on --forward, its process group. */
void job_signal_command(const struct job *job, int signal);

/* The next three functions return the same as stop_signal_job. */

/* Signals the running command and, depending on --forward, all other processes. */
int job_signal_all(const struct job *job, int signal);

/* Signals all processes that are left after the end of the command. */
int job_signal_rest(const struct job *job, int signal);

/* Searches for the members, and signals them. */
int job_signal_members(struct job *job, int signal);

/*
 * Start a watchdog process that kills all processes, or only the members and the command's group.
 * They replace an earlier one, and return false with errno on failure.
 */
bool job_watch_all(struct supervisor_plan *plan);
bool job_watch_members(struct job *job);

#endif
