/*
 * Reads the record of a lock: what a server stores about the past runs of a name. The members are
 * named after the fields in src/lua/lib/record.lua. A crash is a run that has not reported its end
 * before its key disappeared. Times are in milliseconds since 1970 by the server's clock.
 */
#ifndef REDISLOCK_ADMIN_READ_RECORD_H
#define REDISLOCK_ADMIN_READ_RECORD_H

#include <stdbool.h>
#include <stdint.h>

#include "admin/read/history.h"
#include "redis/reply.h"

/* The times of one event differ by less than this between requests and between servers. */
#define RECORD_SAME_TIME_MS 1000

/* The fields that can keep a job from running again, as they are stored. --reset empties them. */
struct once_limits {
    char done_request_time[64];
    char attempts[128];
};

/* The part behind --once. The members done_* describe the last run that has done the job. */
struct once_record {
    bool is_used;                         /* a run or --unlock --done has written this part */
    bool has_run;                         /* a run has used --once, so only such runs count */
    char done_host[HOLDER_FIELD_MAX + 1]; /* "": the job was never done */
    int64_t done_end_ms;
    int64_t done_duration_ms; /* -1: an administrator has marked the job as done */
    int64_t window_ms;        /* its DUR; -1: unknown */
    int64_t done_until_ms;    /* runs with this DUR are skipped until then; 0: unknown */
    int64_t failures_since_done;
    int64_t crashes_total;
    struct holder last_request;   /* it came at `start_ms` */
    char last_request_result[16]; /* "started", "not started", "held" or "done"; "": none */
    char printed_result[16];      /* the same with passwords hidden; never compare it */
    const char *last_refusal;     /* "paused", "exhausted" or NULL */
    int64_t attempts;             /* runs that have started for the last scheduled time */
    int64_t first_attempt_ms;     /* when the first of them was requested */
    struct run overdue;           /* its lock has expired, but its success would still count */
    struct once_limits limits;
};

struct record {
    int64_t now_ms;
    int64_t clock_offset_ms; /* how far the clock of this host is ahead */
    bool exists;             /* a run has used the name */
    int64_t last_fence;      /* 0: unknown */
    int64_t held_fence;      /* the fencing token of the first holder; 0: none */
    int64_t slots_in_use;    /* the number of all slots; 1 for a lock without slots */
    int64_t runs_total;      /* that have ended */
    int64_t skips_total;     /* runs that did not get the lock */
    int64_t losses_total;    /* runs that had lost the lock when they ended */
    int64_t failures_total;
    int64_t crashes_total;
    struct run last_run;          /* that has ended; 0.1.0 stored its start by its host's clock */
    int64_t last_run_delays_next; /* 1: it was a failed run with --once */
    struct run last_failure;
    int64_t last_success_end_ms; /* of the last run with status 0; 0: unknown */
    bool last_success_lacked_once;
    struct once_record once;
    struct history history;
    struct history crashes; /* the last runs that count in crashes_total */
};

/* Parses the reply to HGETALL. `holder` is the first one that holds the lock, or NULL. */
void record_parse(struct record *record, const struct reply *fields, int64_t now_ms,
                  const struct holder *holder);

/*
 * Returns when the last successful run ended, or 0 if this is unknown. If a run has used the name
 * with --once, only such runs count. The mark of --unlock --done counts like a successful run.
 */
int64_t record_last_success_ms(const struct record *record);

/* Returns true if that success is the mark of --unlock --done. */
bool record_is_marked_as_done(const struct record *record);

/* Returns true if the record has such a mark, even if a later success counts instead. */
bool record_has_done_mark(const struct record *record);

/* Returns true for a time so far in the future that the server's clock must have been wrong. */
bool record_is_in_future(const struct record *record, int64_t time_ms);

/* Returns the host of the last successful run, or "" if the record no longer contains it. */
const char *record_last_success_host(const struct record *record);

/* Returns the end of a later success that does not count because it lacked --once, or 0. */
int64_t record_uncounted_success_ms(const struct record *record);

/* Returns true if a host did not ask for the job when the other hosts last did. */
bool record_host_is_absent(const struct record *record, const struct host *host);

#endif
