/*
 * Finds the names of locks among the keys of a database.
 */
#ifndef REDISLOCK_ADMIN_READ_SCAN_H
#define REDISLOCK_ADMIN_READ_SCAN_H

#include <stdbool.h>

#include "admin/read/inspect.h"

/* If one of these functions returns false, the search ends with FAILURE_INTERRUPTED. */
struct scan_search {
    /* may be called more than once for a name */
    bool (*found)(void *context, const char *prefix, const char *name);
    bool (*stepped)(void *context); /* called after each step */
    void *context;
    const char *prefix; /* NULL: find the names that have a record, with all prefixes */
};

/*
 * Finds the names of all locks on a node: a number below that of inspect_find_nodes. It uses SCAN
 * in small steps, which do not delay other clients. Each step may take `step_ms`. If another server
 * takes over, the search starts again.
 */
enum failure scan_names(struct inspector *inspector, size_t node, const struct scan_search *search,
                        int64_t step_ms);

#endif
