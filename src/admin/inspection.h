/*
 * Runs a mode for administrators on its server, or on each server of a quorum.
 */
#ifndef REDISLOCK_ADMIN_INSPECTION_H
#define REDISLOCK_ADMIN_INSPECTION_H

#include <stdbool.h>
#include <stdint.h>

#include "admin/read/inspect.h"
#include "cli/config.h"
#include "command/report.h"

/* The work on one server. */
struct inspection {
    const struct config *config;
    size_t index; /* of the server in config->servers */
    struct inspector *inspector;
    struct lock_state *state; /* the lock that was read last */
    struct waiting waiting;   /* reports that the server does not answer */
    bool printed_json;        /* a JSON array was begun */
    bool decides_for_all;     /* set by the mode: the later servers are skipped, with this result */
    void *context;            /* of the mode; the same for all servers */
};

/* Prints what it finds. Returns STATUS_OK, STATUS_HELD, or the exit status of a failure. */
typedef int inspection_function(struct inspection *inspection);

/* How many servers had each of these results. */
struct tally {
    int held;
    int failed;
    int failure; /* the exit status of the last one that has failed */
};

/*
 * Calls `inspect` for one server after the other. With several servers, prints a heading for each.
 * All servers that do not answer take one --connect-timeout together.
 */
struct tally inspection_servers(const struct config *config, inspection_function *inspect,
                                void *context);

/* Does the same without headings. */
struct tally inspection_servers_quietly(const struct config *config, inspection_function *inspect,
                                        void *context);

/* Returns the index of a server. The state of a server that cannot be read is NULL. */
typedef size_t inspection_choice(const struct config *config,
                                 const struct lock_state *const *states, void *context);

/*
 * Does the same as inspection_servers. But with several servers, it first reads the lock on all of
 * them, and begins with the one that `choose` returns.
 */
struct tally inspection_servers_by_choice(const struct config *config, inspection_choice *choose,
                                          inspection_function *inspect, void *context);

/* Returns the result of the majority. */
int inspection_majority(const struct config *config, const struct tally *tally);

/* Ends the output, and returns the exit status. */
int inspection_finish(const struct config *config, const struct tally *tally);

/* --- Requests: after a failure, they print the reason and return an exit status --------------- */

/* Reads a lock into inspection->state. */
int inspection_read(struct inspection *inspection, const char *name);

/* Runs a script as inspect_change does, with the keys of config->name. */
int inspection_change(struct inspection *inspection, const struct script_call *call,
                      int64_t *result);

/* Prints why a server could not be read, and returns the exit status. */
int inspection_report_failure(const struct inspection *inspection, const char *why,
                              enum failure result);

/* --- JSON ------------------------------------------------------------------------------------- */

/* Prints the lock in inspection->state as an element of an array, which the first one begins. */
void inspection_print_json(struct inspection *inspection, const char *name);

/* Ends the array. Without a lock, it is empty. */
void inspection_end_json(struct inspection *inspection);

#endif
