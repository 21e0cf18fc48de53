/*
 * What a server stores about the past runs of a name: the hash that redislock-protocol(7) calls its
 * state. Times are in milliseconds since 1970 by the server's clock.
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
    char success[64];
    char attempts[128];
};

/* The part behind --once. */
struct once_record {
    bool is_used;                            /* the following fields contain something */
    char success_host[HOLDER_FIELD_MAX + 1]; /* of the last successful run; "": there was none */
    int64_t success_end_ms;
    int64_t success_duration_ms; /* -1: an administrator has marked the job as done */
    int64_t window_ms;           /* its DUR; -1: unknown */
    int64_t done_until_ms;       /* runs with this DUR are skipped until then; 0: unknown */
    int64_t failures;            /* since then */
    int64_t unreported;          /* runs that have never reported their end */
    struct holder request;       /* the last request, which came at `start_ms` */
    char request_result[16];     /* "started", "not started", "held" or "done"; "": none */
    char printed_result[16];     /* the same with passwords hidden; never compare it */
    const char *request_refusal; /* "paused", "exhausted" or NULL */
    int64_t attempts;            /* runs that have started for the last scheduled time */
    int64_t first_attempt_ms;    /* when the first of them was requested */
    struct run overdue;          /* its lock has expired, but its success would still count */
    struct once_limits limits;
};

struct record {
    int64_t now_ms;
    int64_t clock_offset_ms; /* how far the clock of this host is ahead */
    bool exists;             /* a run has used the name */
    int64_t fence;           /* the last fencing token; 0: unknown */
    int64_t held_fence;      /* that of the first holder; 0: none */
    int64_t slots;           /* 1 for a lock without slots */
    int64_t runs;            /* that have ended */
    int64_t skips;           /* runs that did not get the lock */
    int64_t losses;          /* runs that had lost the lock when they ended */
    int64_t failures;
    int64_t unreported;
    struct run
        last_run; /* that has ended; version 0.1.0 stored its start by the clock of its host */
    int64_t last_run_failed; /* 1: it was a failed run with --once */
    struct run last_failure;
    int64_t last_success_ms; /* the end of the last run with status 0; 0: unknown */
    bool last_success_had_once;
    struct once_record once;
    struct history history;
    struct history crashes; /* the last runs that count as `unreported` */
};

/* Parses the reply to HGETALL. `holder` is the first one that holds the lock, or NULL. */
void record_parse(struct record *record, const struct reply *fields, int64_t now_ms,
                  const struct holder *holder);

/*
 * Returns when the last successful run ended, or 0 if this is unknown. If the name is used with
 * --once, only those runs count.
 */
int64_t record_last_success_ms(const struct record *record);

/* Returns true if that success is the mark of --unlock --done. */
bool record_is_marked_as_done(const struct record *record);

/* Returns true for a time so far in the future that the server's clock must have been wrong. */
bool record_is_in_future(const struct record *record, int64_t time_ms);

/* Returns the host of the last successful run, or "" if the record no longer contains it. */
const char *record_last_success_host(const struct record *record);

/* Returns the end of a later success that does not count because it lacked --once, or 0. */
int64_t record_uncounted_success_ms(const struct record *record);

/* Returns true if a host did not ask for the job when the other hosts last did. */
bool record_host_is_absent(const struct record *record, const struct host *host);

#endif
