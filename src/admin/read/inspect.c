/*
 * Sends the requests of the modes for administrators, and repeats those that have failed. Each
 * primary of a cluster has a connection of its own, because SCAN finds only the keys of one node.
 */
#include "admin/read/inspect.h"

#include <stdlib.h>

#include "lock/keys.h"

/* A primary of a cluster. */
struct node {
    struct url_place place;
    struct url url;
    struct server *server;
};

struct inspector {
    struct server_settings settings;
    const char *prefix;
    struct lock_progress progress;
    struct keys keys;
    struct server *server; /* for the URL itself; follows redirects */
    struct server *asked;  /* the last one that was asked */
    struct node **nodes;   /* of a cluster, after inspect_find_nodes */
    size_t node_count;
    bool asks_once;
};

/* --- Repeating requests ----------------------------------------------------------------------- */

struct server *inspect_server(const struct inspector *inspector, size_t node)
{
    return node < inspector->node_count ? inspector->nodes[node]->server : inspector->server;
}

static bool is_temporary(enum failure failure)
{
    return failure_info(failure)->is_temporary;
}

/*
 * With inspect_ask_once, each address of a cluster is asked once, and also one node to which it
 * redirects.
 */
static int count_addresses(const struct inspector *inspector)
{
    const struct url *url = inspector->settings.url;
    bool is_cluster = url->scheme == URL_CLUSTER || inspector->node_count > 0;
    return is_cluster && inspector->asked == inspector->server ? url->place_count + 2 : 1;
}

enum failure inspect_repeat(struct inspector *inspector, size_t node, inspect_attempt *make_attempt,
                            void *context, const struct deadline *deadline)
{
    struct backoff backoff = BACKOFF_START;
    inspector->asked = inspect_server(inspector, node);
    int left = count_addresses(inspector);
    enum failure last = NO_FAILURE;
    for (;;) {
        struct deadline attempt =
            backoff_begin_attempt(&backoff, server_time_limit(inspector->asked, 0), deadline);
        enum failure failure = make_attempt(inspector->asked, context, &attempt);
        bool was_cut_short = failure == FAILURE_LATE && attempt.at_ms >= deadline->at_ms;
        if (last == NO_FAILURE || !was_cut_short)
            last = failure;
        if (!is_temporary(failure) && failure != FAILURE_LOGIN_EXPIRED)
            return failure;
        if (inspector->asks_once) {
            if (--left == 0 || !inspect_no_answer(last))
                return last;
            continue;
        }
        if (inspector->progress.unavailable != NULL)
            inspector->progress.unavailable(inspector->progress.context,
                                            server_why(inspector->asked));
        enum failure waited = backoff_wait(&backoff, deadline);
        if (waited != NO_FAILURE)
            return waited == FAILURE_INTERRUPTED ? FAILURE_INTERRUPTED : last;
    }
}

struct script_attempt {
    const struct script_call *call;
    const struct reply *reply;
};

static enum failure try_script(struct server *server, void *context,
                               const struct deadline *deadline)
{
    struct script_attempt *script = context;
    return script_run(server, &script->reply, deadline, script->call);
}

/* --- The nodes of a cluster ------------------------------------------------------------------- */

static void close_node(struct node *node)
{
    if (node != NULL)
        server_close(node->server);
    free(node);
}

static struct node *open_node(const struct inspector *inspector, const struct url_place *place)
{
    struct server_settings settings = inspector->settings;
    struct node *node = calloc(1, sizeof(*node));
    if (node == NULL)
        return NULL;
    node->place = *place;
    node->url = url_at(inspector->settings.url, place);
    settings.url = &node->url;
    settings.named_by_server = true;
    node->server = server_open(&settings);
    if (node->server != NULL)
        return node;
    close_node(node);
    return NULL;
}

static void close_nodes(struct inspector *inspector)
{
    for (size_t i = 0; i < inspector->node_count; i++)
        close_node(inspector->nodes[i]);
    free(inspector->nodes);
    inspector->nodes = NULL;
    inspector->node_count = 0;
}

/* Returns true if the connections lead to these primaries. */
static bool are_open(const struct inspector *inspector, const struct server_masters *masters)
{
    bool same = inspector->node_count == masters->count;
    for (size_t i = 0; i < masters->count && same; i++)
        same = url_same_place(&inspector->nodes[i]->place, &masters->at[i]);
    return same;
}

static enum failure open_nodes(struct inspector *inspector, const struct server_masters *masters)
{
    if (are_open(inspector, masters))
        return NO_FAILURE;
    close_nodes(inspector);
    if (masters->count == 0)
        return NO_FAILURE;
    inspector->nodes = calloc(masters->count, sizeof(struct node *));
    if (inspector->nodes == NULL)
        return FAILURE_OS;
    for (size_t i = 0; i < masters->count; i++) {
        struct node *node = open_node(inspector, &masters->at[i]);
        if (node == NULL)
            return FAILURE_OS;
        inspector->nodes[inspector->node_count++] = node;
    }
    return NO_FAILURE;
}

struct masters_attempt {
    bool is_cluster;
    struct server_masters *masters;
};

static enum failure try_masters(struct server *server, void *context,
                                const struct deadline *deadline)
{
    const struct masters_attempt *attempt = context;
    struct server_masters *masters = attempt->masters;
    enum failure failure = server_find_masters(server, masters, deadline);
    if (failure != NO_FAILURE)
        return failure;
    if (is_temporary(masters->refused)) { /* it is loading its data */
        failure = masters->refused;
    } else if (attempt->is_cluster && masters->count == 0 &&
               masters->refused == NO_FAILURE) { /* it was removed from the cluster */
        (void)server_note_nonsense(server, "does not know any slots of the cluster");
        failure = FAILURE_BUSY;
    }
    if (failure != NO_FAILURE)
        server_give_up(server, failure); /* another node may know them */
    return failure;
}

/*
 * For the redis:// URL of a node. If it is the only primary, the URL is enough, and the address
 * that the node announces may not be reachable. Any other node redirects a request.
 */
static bool needs_other_nodes(struct inspector *inspector, size_t primaries,
                              const struct deadline *deadline)
{
    if (primaries == 0 || !server_may_redirect(inspector->server))
        return false;
    if (primaries > 1)
        return true;
    keys_make(&inspector->keys, inspector->prefix, "", "");
    const char *const words[] = {"EXISTS", inspector->keys.all[KEYS_PROBE].at, NULL};
    const struct reply *reply;
    return server_ask(inspector->server, words, &reply, deadline) != NO_FAILURE ||
           reply->kind == REPLY_ERROR;
}

enum failure inspect_find_nodes(struct inspector *inspector, size_t *count,
                                const struct deadline *deadline)
{
    bool is_cluster = inspector->settings.url->scheme == URL_CLUSTER;
    struct server_masters masters = {.at = NULL};
    *count = 1;
    if (inspector->settings.url->scheme == URL_SENTINEL)
        return NO_FAILURE;
    struct masters_attempt attempt = {is_cluster, &masters};
    enum failure failure =
        inspect_repeat(inspector, INSPECT_ANY_NODE, try_masters, &attempt, deadline);
    if (failure != NO_FAILURE)
        return failure;
    if (is_cluster && failure_is(masters.refused, FAILURE_DENIED))
        return masters.refused; /* a part of the locks must not look like all of them */
    if (is_cluster || needs_other_nodes(inspector, masters.count, deadline)) {
        failure = open_nodes(inspector, &masters);
    } else if (masters.count > 1) {
        /* the password must not be sent to addresses that a server has named */
        (void)server_note_nonsense(inspector->asked, "this is a node of a cluster");
        failure = FAILURE_IS_CLUSTER;
    }
    free(masters.at);
    if (inspector->node_count > 0)
        *count = inspector->node_count;
    return failure;
}

/* --- Scripts ---------------------------------------------------------------------------------- */

enum failure inspect_read(struct inspector *inspector, size_t node, const char *name,
                          struct lock_state *state, const struct deadline *deadline)
{
    keys_make(&inspector->keys, inspector->prefix, name, "");
    const struct script_call call = lock_state_call(&inspector->keys);
    struct script_attempt attempt = {.call = &call};
    enum failure failure = inspect_repeat(inspector, node, try_script, &attempt, deadline);
    if (failure == FAILURE_IS_CLUSTER && node < inspector->node_count) /* the lock has moved */
        failure = inspect_repeat(inspector, INSPECT_ANY_NODE, try_script, &attempt, deadline);
    if (failure != NO_FAILURE || lock_state_parse(state, attempt.reply))
        return failure;
    return server_note_nonsense(inspector->asked, "sent an unexpected reply to a script");
}

enum failure inspect_change(struct inspector *inspector, const struct script_call *call,
                            int64_t *result, const struct deadline *deadline)
{
    struct script_attempt attempt = {.call = call};
    enum failure failure =
        inspect_repeat(inspector, INSPECT_ANY_NODE, try_script, &attempt, deadline);
    if (failure != NO_FAILURE ||
        (attempt.reply->count >= 2 && reply_number(&attempt.reply->items[1], result)))
        return failure;
    return server_note_nonsense(inspector->asked, "sent an unexpected reply to a script");
}

/* --- Opening ---------------------------------------------------------------------------------- */

struct inspector *inspect_open(const struct server_settings *server, const char *prefix,
                               const struct lock_progress *progress)
{
    struct inspector *inspector = calloc(1, sizeof(*inspector));
    if (inspector == NULL)
        return NULL;
    inspector->settings = *server;
    inspector->prefix = prefix;
    if (progress != NULL)
        inspector->progress = *progress;
    inspector->server = server_open(server);
    inspector->asked = inspector->server;
    if (inspector->server != NULL)
        return inspector;
    free(inspector);
    return NULL;
}

void inspect_close(struct inspector *inspector)
{
    if (inspector == NULL)
        return;
    close_nodes(inspector);
    server_close(inspector->server);
    free(inspector);
}

void inspect_ask_once(struct inspector *inspector, bool once)
{
    inspector->asks_once = once;
}

bool inspect_no_answer(enum failure failure)
{
    return failure_is(failure, FAILURE_UNREACHABLE) || failure == FAILURE_LATE;
}

const char *inspect_why(const struct inspector *inspector)
{
    return server_why(inspector->asked);
}
