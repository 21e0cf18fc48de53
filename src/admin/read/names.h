/*
 * The locks that match the GLOB of --list, sorted by name:
 *
 *     struct names names = {.inspection = inspection};
 *     if (names_refresh(&names) == NO_FAILURE)
 *         while ((name = names_read_next(&names, names.count, limit_ms)) != NULL)
 *             ... inspection->state ...
 *     names_free(&names);
 */
#ifndef REDISLOCK_ADMIN_READ_NAMES_H
#define REDISLOCK_ADMIN_READ_NAMES_H

#include <stdbool.h>

#include "admin/read/batch.h"
#include "admin/inspection.h"

/* What is missing from the list. */
struct gaps {
    enum failure result;           /* the first failure; NO_FAILURE: nothing is missing */
    bool lost[SERVER_MASTERS_MAX]; /* nodes that do not answer are not asked again */
    size_t locks;                  /* that could not be read although their node answers */
    char why[1024];                /* the reason for each node, and for the first of these locks */
};

struct names {
    struct inspection *inspection;
    struct name *at; /* owned */
    size_t count;
    size_t capacity;
    size_t next;         /* the position of the next lock to read */
    size_t others;       /* names before `next` that are not locks */
    size_t node;         /* that is being searched */
    bool shows_progress; /* of the search, on stderr */
    int64_t until_ms;    /* the end of the search */
    int64_t next_search_ms;
    struct gaps gaps;
    struct batch batch;
    size_t batch_start; /* the position of its first name */
};

/*
 * Searches for the names again, unless the last search was a short time ago: --watch calls this for
 * each list. On failure, the old names are kept for the next search, but none of them can be read.
 */
enum failure names_refresh(struct names *names);

/*
 * Reads the next lock that can be read into inspection->state, in at most `limit_ms`. Returns its
 * name, or NULL at position `end`.
 */
const char *names_read_next(struct names *names, size_t end, int64_t limit_ms);

void names_free(struct names *names);

#endif
