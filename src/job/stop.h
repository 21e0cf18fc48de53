/*
 * The steps that stop a job, for a run and for --attach: the stop signal, a grace period, KILL, and
 * searches until no process is left. The poll loop of the caller drives them:
 *
 *     struct stop stop = stop_make(signal_job, report_survivors, context);
 *     stop_kill_within(&stop, grace_ms);
 *     stop_begin(&stop, SIGTERM);
 *     while (!stop_is_complete(&stop)) {
 *         ... wait until stop_due_at(&stop) ...
 *         stop_advance(&stop);
 *     }
 */
#ifndef REDISLOCK_JOB_STOP_H
#define REDISLOCK_JOB_STOP_H

#include <stdbool.h>
#include <stdint.h>

#define STOP_LOST_GRACE_MS 1000 /* at most, after a loss: another host may already have the lock */

/*
 * Sends a signal to all processes of the job, and returns how many are running, or -1 if that is
 * unknown. Signal 0 only counts.
 */
typedef int stop_signal_job(void *context, int signal);

/*
 * How a run changes the `state` (supervisor.c):
 *
 *                    JOB_RUNNING           JOB_STOPPING          JOB_KILLING
 *   lock lost        TERM, stopping        KILL in 1 s           -
 *   stop timer       TERM, stopping        -                     -
 *   --max-runtime    TERM, stopping        -                     -
 *   further signal   TERM, stopping        forward               forward
 *   kill time        KILL, killing         KILL, killing         -
 */
struct stop {
    enum { JOB_RUNNING, JOB_STOPPING, JOB_KILLING } state; /* never returns to an earlier one */

    /* The rest is private. */
    stop_signal_job *signal_job;
    void (*report_survivors)(void *context);
    void *context;
    bool follows;       /* the searches continue as long as they find a process */
    int empty_searches; /* in a row */
    int64_t delay_ms;   /* before the next search */
    int64_t search_at_ms;
    int64_t kill_at_ms;
    int64_t survivors_at_ms;
};

/*
 * `report_survivors` is called once if processes survive KILL. They run as another user, or hang in
 * a system call.
 */
struct stop stop_make(stop_signal_job *signal_job, void (*report_survivors)(void *context),
                      void *context);

/* Sends the stop signal to a job in the state JOB_RUNNING. */
void stop_begin(struct stop *stop, int signal);

/* Schedules KILL, unless it is due earlier. Without this call, the job is never killed. */
void stop_kill_within(struct stop *stop, int64_t grace_ms);

/* Sends KILL now, and with each further search. */
void stop_kill(struct stop *stop);

/* Searches from time to time as long as a process is running, even if the job is not stopped. */
void stop_follow(struct stop *stop);

/* Makes a search due now. Call this when a process has ended that may have been the last one. */
void stop_search_now(struct stop *stop);

/* Returns when stop_advance has something to do (clock_boot_ms), or CLOCK_NEVER. */
int64_t stop_due_at(const struct stop *stop);
void stop_advance(struct stop *stop);

/* Returns true if the searches have shown that no process is left. */
bool stop_is_complete(const struct stop *stop);

/*
 * For the watchdog process: waits up to `grace_ms` for the end of the job, and then kills it.
 * Returns when no process is left, or when the rest has survived KILL. Does not use malloc.
 */
void stop_unattended(stop_signal_job *signal_job, void *context, int64_t grace_ms);

#endif
