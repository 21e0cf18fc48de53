/*
 * The connections of the modes for administrators to one URL. Repeats requests that have failed.
 *
 *     struct inspector *inspector = inspect_open(&server, "lock:", NULL);
 *     if (inspect_read(inspector, INSPECT_ANY_NODE, "job", state, &deadline) == NO_FAILURE)
 *         ... state->holders[0] ...
 *     inspect_close(inspector);
 *
 * An inspector uses one connection. To list the locks of a cluster, it uses one for each primary.
 */
#ifndef REDISLOCK_ADMIN_READ_INSPECT_H
#define REDISLOCK_ADMIN_READ_INSPECT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "admin/read/state.h"
#include "base/clock.h"
#include "base/failure.h"
#include "lock/common.h"
#include "redis/script.h"
#include "redis/server.h"

struct inspector;

/*
 * Does not connect. Returns NULL if memory runs out. What the settings point to, and `prefix`, must
 * outlive the inspector. Calls progress->unavailable before it repeats a request; `progress` may be
 * NULL.
 */
struct inspector *inspect_open(const struct server_settings *server, const char *prefix,
                               const struct lock_progress *progress);
void inspect_close(struct inspector *inspector);

/* Finds the primaries of a cluster. `*count` is their number, or 1 if there is no cluster. */
enum failure inspect_find_nodes(struct inspector *inspector, size_t *count,
                                const struct deadline *deadline);

/* A `node` is a number below that count, or this one, which follows the redirects of a cluster. */
#define INSPECT_ANY_NODE SIZE_MAX

/* Returns the connection to a node, for requests that are not repeated. */
struct server *inspect_server(const struct inspector *inspector, size_t node);

/* --- Requests that are repeated until the deadline -------------------------------------------- */

/* Reads the state of a lock. After a failure, `*state` is undefined. */
enum failure inspect_read(struct inspector *inspector, size_t node, const char *name,
                          struct lock_state *state, const struct deadline *deadline);

/* Runs a script that changes a lock, and replies with {"OK", `*result`}. */
enum failure inspect_change(struct inspector *inspector, const struct script_call *call,
                            int64_t *result, const struct deadline *deadline);

/* Makes any other request. Returns the result of the last attempt that had enough time. */
typedef enum failure inspect_attempt(struct server *server, void *context,
                                     const struct deadline *deadline);
enum failure inspect_repeat(struct inspector *inspector, size_t node, inspect_attempt *make_attempt,
                            void *context, const struct deadline *deadline);

/* --- Failures --------------------------------------------------------------------------------- */

/*
 * With true, a failed request is repeated at most once, over a new connection, even if there is
 * time for more attempts.
 */
void inspect_ask_once(struct inspector *inspector, bool once);

/* Returns true if there was no answer, so that another request would fail as well. */
bool inspect_no_answer(enum failure failure);

/* Describes the last failure in one line, and names the server. */
const char *inspect_why(const struct inspector *inspector);

#endif
