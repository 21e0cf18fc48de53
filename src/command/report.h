/*
 * The messages that several commands have in common: who holds a lock, why a request has failed,
 * and how a wait is going. Also the output on stdout.
 */
#ifndef REDISLOCK_COMMAND_REPORT_H
#define REDISLOCK_COMMAND_REPORT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/failure.h"
#include "base/status.h"
#include "base/text.h"
#include "cli/config.h"
#include "lock/lock.h"

/* Adds the local time of `wall_ms` (clock_wall_ms). */
void report_add_time(struct text *text, int64_t wall_ms, bool with_date);

/* Adds "paused by deploy on web-2 until 2026-01-31 08:00:00". */
void report_add_pause(struct text *text, const struct holder *pause, int64_t left_ms);

/* Adds "held by web-2 (pid 4711, deploy) since 02:00:00, 3m12s ago". */
void report_add_holder(struct text *text, const struct lock_blocker *blocker);

/*
 * These functions print why a command cannot go on, and return the exit status. report_lock_failure
 * knows the name of the key; report_failure is for requests without a lock, and `why` is the reason
 * that the lower layer gave.
 */
int report_failure(const struct config *config, const char *why, enum failure failure);
int report_lock_failure(const struct config *config, const struct lock *lock);

/*
 * The same if the lock is held. --quiet and --quiet-for apply. `waited_ms` is 0 if redislock did
 * not wait. `by_own_job`: the holder is the job that has started this redislock.
 */
int report_held(const struct config *config, const struct lock_blocker *blocker, int64_t waited_ms,
                bool by_own_job);

/* The same if the job of --attempts has been started `attempts` times. */
int report_exhausted(const struct config *config, int64_t attempts);

/*
 * Reports that the job of --once is already done: on a terminal, with --verbose, or as a warning if
 * it seems to have been another job.
 */
void report_done(const struct config *config, const struct lock_success *success);

/*
 * Reports on a terminal until when the run with --once counts, which was requested at
 * `requested_ms` (clock_boot_ms).
 */
void report_once_succeeded(const struct config *config, int64_t requested_ms);

/*
 * Prints why the `job` ("command" or "script") is stopped with `signal`, or 0 with --on-lost warn.
 * `reason` is that of the event, and `loss` explains the reason "lost".
 */
void report_stopping(const char *job, const char *reason, const char *loss, int signal);

/* Warns if `command` is a client such as docker or ssh, whose job our signals do not reach. */
void report_job_behind_client(const char *command);

/*
 * Returns the exit status for a failure. If the server's address is wrong, it depends on where the
 * address was set.
 */
int report_failure_status(const struct config *config, enum failure failure);

/*
 * Send an event to --status-fd: with one number (`key` NULL: none), or with a reason (`signal` 0:
 * none).
 */
void report_event(const char *what, const char *key, int64_t number);
void report_event_reason(const char *what, const char *reason, int signal);

/*
 * Reports to the user while redislock waits for a lock or for a working server: on a terminal in
 * one line that is kept up to date, with -v as messages. Call waiting_end before anything else is
 * printed.
 */
struct waiting {
    bool on_terminal;
    bool is_release;         /* of the lock; set this after waiting_begin */
    int64_t report_until_ms; /* set this too if a success is reported beyond the lease, and: */
    int64_t warn_at_ms;      /* the latest time for the warning about an outage */
    bool line_shown;         /* there is a line on the terminal */
    bool polling;            /* the reason for polling has been reported */
    int64_t failed_ms; /* the first failed attempt of this outage (clock_boot_ms); 0: no outage */
    bool warned;       /* of this outage */
    struct lock_blocker last; /* what the last event was about; all 0: there was none */
};

/*
 * Returns the functions that lock_acquire, lock_wait and lock_release call. `*waiting` must outlive
 * them.
 */
struct lock_progress waiting_begin(struct waiting *waiting, const struct config *config);

void waiting_end(struct waiting *waiting);

/*
 * Writes a line of up to OUTPUT_TEXT_MAX bytes to stdout, and escapes control characters. Does not
 * flush it.
 */
#define OUTPUT_TEXT_MAX 8192
void output_text(const struct text *line);

#endif
