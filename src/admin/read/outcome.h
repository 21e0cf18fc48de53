/*
 * Decides from a record whether a job is failing.
 */
#ifndef REDISLOCK_ADMIN_READ_OUTCOME_H
#define REDISLOCK_ADMIN_READ_OUTCOME_H

#include <stdbool.h>

#include "admin/read/record.h"

enum outcome_kind {
    OUTCOME_NONE,    /* there is no run */
    OUTCOME_UNKNOWN, /* the run has reported its end without an exit status */
    OUTCOME_SUCCEEDED,
    OUTCOME_FAILED,    /* a status other than 0, also of a command that could not be started */
    OUTCOME_UNCOUNTED, /* status 0 did not count for --once */
    OUTCOME_NO_REPORT  /* also after --unlock, until the run reports its end */
};

struct outcome {
    enum outcome_kind kind;
    const struct run *run; /* points into the record */
};

/* Returns the outcome of the last run that does not hold the lock any more. */
struct outcome outcome_of_last_run(const struct record *record);

/*
 * Returns 1 if the last run has failed in any way, and 0 after a success or a later --unlock
 * --done. Returns -1 if this is unknown.
 */
int outcome_is_failing(const struct record *record);

/* Returns true if any run has failed in any way since the last success with --once. */
bool outcome_has_failed_since_done(const struct record *record);

#endif
