/*
 * Finds the names of locks with SCAN. A lock is found by its own key, or by that of its state or
 * of its shared holders, which can outlast the state.
 */
#include "admin/read/scan.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "lock/keys.h"

#define SCAN_COUNT   "1000" /* keys in a step, which takes less than a millisecond */
#define RESTARTS_MAX 16
#define STATE_END    "}:state"
#define HOLDERS_END  "}:holders"

/* Makes a pattern for SCAN that matches all keys with this prefix. */
static void add_pattern(struct text *pattern, const char *prefix)
{
    for (; *prefix != '\0'; prefix++) {
        if (strchr("*?[]\\", *prefix) != NULL)
            text_add_char(pattern, '\\');
        text_add_char(pattern, *prefix);
    }
    text_add_char(pattern, '*');
}

static bool ends_with(const struct reply *key, const char *end)
{
    size_t length = strlen(end);
    return key->length >= length && memcmp(key->bytes + key->length - length, end, length) == 0;
}

/* Finds the name to which the key of a lock, its state or its holders belongs; see keys.h. */
static bool read_name(const char *prefix, const struct reply *key, struct text *name)
{
    size_t prefix_length = strlen(prefix);
    if (key->kind != REPLY_STRING || key->length <= prefix_length ||
        memcmp(key->bytes, prefix, prefix_length) != 0)
        return false;
    const char *at = key->bytes + prefix_length;
    size_t length = key->length - prefix_length;
    if (*at == '{') {
        const char *end = ends_with(key, HOLDERS_END) ? HOLDERS_END : STATE_END;
        size_t around = 1 + prefix_length + strlen(end);
        if (length <= around || memcmp(at + 1, prefix, prefix_length) != 0 || !ends_with(key, end))
            return false;
        at += 1 + prefix_length;
        length -= around;
    }
    return keys_decode(at, length, name);
}

struct scan {
    const char *prefix;
    uint64_t cursor;
    uint64_t connection; /* that returned the cursor */
    int restarts;
    const struct reply *names; /* found in the last step; NULL: the search has started again */
};

/*
 * Makes one step. A cursor is only valid for the server that has returned it, and a new connection
 * may lead to another one. So the search then starts again.
 */
static enum failure try_scan(struct server *server, void *context, const struct deadline *deadline)
{
    struct scan *scan = context;
    char cursor_storage[24];
    char pattern_storage[2 * KEYS_PREFIX_MAX + 2];
    struct text cursor = TEXT_OVER(cursor_storage);
    struct text pattern = TEXT_OVER(pattern_storage);
    text_addf(&cursor, "%llu", (unsigned long long)scan->cursor);
    if (scan->prefix == NULL)
        text_add(&pattern, "*" STATE_END);
    else
        add_pattern(&pattern, scan->prefix);
    const char *const words[] = {"SCAN", cursor.at, "MATCH", pattern.at, "COUNT", SCAN_COUNT, NULL};
    const struct reply *reply;
    scan->names = NULL;
    enum failure failure = server_ask(server, words, &reply, deadline);
    if (failure != NO_FAILURE)
        return failure;
    if (reply->kind == REPLY_ERROR)
        return server_note_refusal(server, reply);
    bool is_new = server_connection(server) != scan->connection;
    scan->connection = server_connection(server);
    if (is_new && scan->cursor != 0) {
        scan->cursor = 0;
        scan->restarts++;
        return NO_FAILURE;
    }
    if (reply->kind != REPLY_ARRAY || reply->count != 2 || reply->items[0].kind != REPLY_STRING)
        return server_note_nonsense(server, "sent an unexpected reply to SCAN");
    scan->cursor = strtoull(reply->items[0].bytes, NULL, 10);
    scan->names = &reply->items[1];
    return NO_FAILURE;
}

/* Passes on the names that a step has found. Returns false if the caller does not want more. */
static bool pass_on(const struct reply *names, const struct scan_search *search)
{
    char name_storage[KEYS_NAME_MAX + 1];
    char prefix_storage[KEYS_PREFIX_MAX + 1];
    for (size_t i = 0; names != NULL && i < names->count; i++) {
        const struct reply *key = &names->items[i];
        struct text name = TEXT_OVER(name_storage);
        struct text prefix = TEXT_OVER(prefix_storage);
        if (search->prefix != NULL)
            text_add(&prefix, search->prefix);
        else if (key->kind == REPLY_STRING)
            text_add_bytes(&prefix, key->bytes, strcspn(key->bytes, "{"));
        if (read_name(prefix.at, key, &name) && !search->found(search->context, prefix.at, name.at))
            return false;
    }
    return true;
}

enum failure scan_names(struct inspector *inspector, size_t node, const struct scan_search *search,
                        int64_t step_ms)
{
    struct scan scan = {.prefix = search->prefix};
    struct server *server = inspect_server(inspector, node);
    do {
        struct deadline deadline = {clock_boot_ms() + step_ms, -1};
        enum failure failure = inspect_repeat(inspector, node, try_scan, &scan, &deadline);
        if (failure != NO_FAILURE)
            return failure;
        if (!pass_on(scan.names, search))
            return FAILURE_INTERRUPTED;
        if (scan.restarts > RESTARTS_MAX) {
            (void)server_note_nonsense(server, "closes the connection again and again");
            return FAILURE_UNREACHABLE;
        }
        if (!search->stepped(search->context))
            return FAILURE_INTERRUPTED;
    } while (scan.cursor != 0 || scan.names == NULL);
    if (server != inspect_server(inspector, INSPECT_ANY_NODE))
        server_disconnect(server); /* frees its last reply, because there may be many nodes */
    return NO_FAILURE;
}
