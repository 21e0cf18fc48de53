/* The settings and resources with which the supervisor runs a job; see supervisor.h. */
#ifndef REDISLOCK_JOB_PLAN_H
#define REDISLOCK_JOB_PLAN_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "job/child.h"
#include "job/watchdog.h"

enum supervisor_reason {
    SUPERVISOR_ENDED,   /* the command ended by itself, or because of a signal */
    SUPERVISOR_EXPIRED, /* stopped: the lease was not renewed in time */
    SUPERVISOR_LOST,    /* stopped: the lock is lost */
    SUPERVISOR_RUNTIME  /* stopped: --max-runtime */
};

/* All times are on clock_boot_ms. */
struct supervisor_plan {
    struct child_request command; /* supervisor_prepare sets `watchdog` and `not_after_ms` */
    bool wait_descendants;
    bool signals_only_command; /* --forward command */
    int64_t started_ms;
    int64_t max_runtime_ms; /* 0: no limit */
    int stop_signal;
    int64_t grace_ms;       /* between the stop signal and KILL */
    bool kill_after_signal; /* also between the end of an interrupted command and KILL */

    /* The lease. Without a lock, its times are CLOCK_NEVER. */
    int64_t stop_at_ms; /* when the command gets the stop signal, unless the lease is renewed */
    int64_t kill_at_ms; /* when the job gets KILL */
    bool stop_if_lost;  /* false: --on-lost warn */

    /*
     * Starts the renewal thread. Returns a descriptor that becomes readable if the lock is lost. If
     * it returns -1, it is called again a little later. NULL: there is no lock.
     */
    int (*start_renewal)(void *context, int stop_timer, int kill_timer);
    /* Called when the job is stopped, or was killed by the watchdog process. `signal` 0: the job
     * continues (--on-lost warn). */
    void (*report_stop)(void *context, enum supervisor_reason reason, int signal);
    void *context;

    pid_t child; /* set this after supervisor_prepare, when the command has been started */

    /* Set by supervisor_prepare; do not change. */
    pid_t redislock;
    bool adopts_orphans; /* see descendants.h */
    struct watchdog watchdog;
    int timer; /* for the times of the supervisor itself */
    int stop_timer;
    int kill_timer; /* -1: the job may outlive its lease */
};

#endif
