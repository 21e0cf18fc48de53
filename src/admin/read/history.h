/*
 * The last runs of a name, and the hosts that have asked for it. redislock-protocol(7) describes
 * how they are stored. Times are in milliseconds since 1970 by the server's clock.
 */
#ifndef REDISLOCK_ADMIN_READ_HISTORY_H
#define REDISLOCK_ADMIN_READ_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "lock/holder.h"

#define HISTORY_MAX 20 /* runs, and hosts */

/* What the exit status of a run does not show. */
enum run_mark {
    RUN_UNMARKED,
    RUN_UNCOUNTED, /* its status 0 did not count for --once */
    RUN_UNSTARTED, /* the command could not be started */
    RUN_UNLOCKED,  /* --unlock has removed it, and it has not reported since */
    RUN_MARK_COUNT
};

struct run {
    int64_t fence; /* identifies the run on all servers; 0: an older version has recorded it */
    int64_t start_ms;
    int64_t duration_ms;                /* -1: the run has never reported its end */
    int64_t status;                     /* -1: unknown */
    char host[HOLDER_FIELD_MAX + 1];    /* "": there is no such run */
    char command[HOLDER_FIELD_MAX + 1]; /* "": unknown */
    enum run_mark mark;
};

struct host {
    int64_t asked_ms;
    char name[HOLDER_FIELD_MAX + 1];
    char stored_name[HOLDER_FIELD_MAX + 1]; /* never print it, because passwords are not hidden */
};

/* Both lists begin with the newest entry. */
struct history {
    size_t run_count;
    size_t host_count;
    struct run runs[HISTORY_MAX];
    struct host hosts[HISTORY_MAX];
};

bool run_exists(const struct run *run);
bool run_has_report(const struct run *run);
int64_t run_end_ms(const struct run *run);

/* Returns the word for a mark in the record and in JSON, or "". */
const char *run_mark_word(enum run_mark mark);

/* Parses the first line of `text`. If it is not valid, the run does not exist. */
struct run run_parse(const char *text);

/* Returns the run of a holder that has not reported its end. */
struct run run_of_holder(const struct holder *holder);

/* Add the valid lines of the fields "history" and "hosts". */
void history_parse_runs(struct history *history, const char *text);
void history_parse_hosts(struct history *history, const char *text);

/* Returns the position of a run, or HISTORY_MAX if it is missing. */
size_t history_find_run(const struct history *history, const struct run *run);

bool history_has_run(const struct history *history, const struct run *run);

/* Returns true if the history contains the run together with its report. */
bool history_has_report(const struct history *history, const struct run *run);

/* Adds a run, or its report if the history contains the run without one. */
void history_add_run(struct history *history, const struct run *run);

/* Removes a run, if the history contains it. */
void history_remove_run(struct history *history, const struct run *run);

/* Adds a host, or the time of a later request. */
void history_add_host(struct history *history, const struct host *host);

#endif
