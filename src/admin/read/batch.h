/*
 * Reads many locks with one round trip for each node.
 *
 *     struct batch batch = {.inspector = inspector, .prefix = "lock:", .names = names, .count = 9};
 *     for (size_t i = 0; i < batch.count; i++)
 *         if (batch_read(&batch, i, state, limit_ms) == NO_FAILURE)
 *             ...
 *
 * The replies belong to the connections, so do not use the inspector in between.
 */
#ifndef REDISLOCK_ADMIN_READ_BATCH_H
#define REDISLOCK_ADMIN_READ_BATCH_H

#include <stddef.h>

#include "admin/read/inspect.h"

#define BATCH_MAX 256 /* their records take up to 1.5 MB */

struct name {
    char *text;
    size_t node; /* where it was found */
};

struct batch {
    struct inspector *inspector;
    const char *prefix;
    const struct name *names;
    size_t count; /* at most BATCH_MAX */

    /* private; all 0 at first */
    bool is_requested[BATCH_MAX];
    const struct reply *replies[BATCH_MAX]; /* NULL: the lock needs a request of its own */
};

/*
 * Reads names[index] as inspect_read does, and tries for `limit_ms`. The first call for a node also
 * requests the later names of this node.
 */
enum failure batch_read(struct batch *batch, size_t index, struct lock_state *state,
                        int64_t limit_ms);

#endif
