/*
 * Reads many locks with one round trip for each node. A batch is sent only once. After a failure,
 * inspect_read reads the remaining locks of that node one by one, because it repeats requests.
 */
#include "admin/read/batch.h"

#include <stdlib.h>

#include "lock/keys.h"
#include "redis/script.h"

struct request {
    size_t indexes[BATCH_MAX];
    struct keys keys[BATCH_MAX];
    struct script_call calls[BATCH_MAX];
    const struct reply *replies[BATCH_MAX];
};

/* Requests the names from `first` on that are on the same node. */
static void request_node(struct batch *batch, size_t first, int64_t limit_ms)
{
    const size_t node = batch->names[first].node;
    struct request *request = malloc(sizeof(*request));
    int count = 0;
    if (request == NULL)
        return;
    for (size_t i = first; i < batch->count; i++) {
        if (batch->names[i].node != node)
            continue;
        batch->is_requested[i] = true;
        keys_make(&request->keys[count], batch->prefix, batch->names[i].text, "");
        request->calls[count] = lock_state_call(&request->keys[count]);
        request->indexes[count++] = i;
    }
    struct server *server = inspect_server(batch->inspector, node);
    const struct deadline deadline = {clock_boot_ms() + limit_ms, -1};
    if (count > 1 &&
        script_run_many(server, request->replies, &deadline, request->calls, count) == NO_FAILURE)
        for (int i = 0; i < count; i++)
            batch->replies[request->indexes[i]] = request->replies[i];
    free(request);
}

enum failure batch_read(struct batch *batch, size_t index, struct lock_state *state,
                        int64_t limit_ms)
{
    const struct name *name = &batch->names[index];
    const struct deadline deadline = {clock_boot_ms() + limit_ms, -1};
    if (!batch->is_requested[index])
        request_node(batch, index, limit_ms / 2);
    const struct reply *reply = batch->replies[index];
    if (reply != NULL && lock_state_parse(state, reply))
        return NO_FAILURE;
    struct server *server = inspect_server(batch->inspector, name->node);
    enum failure failure = reply != NULL && reply->kind == REPLY_ERROR
                               ? server_note_refusal(server, reply)
                               : NO_FAILURE;
    if (failure == FAILURE_NOT_A_LOCK)
        return failure;
    if (failure == FAILURE_REDIRECTED &&
        server != inspect_server(batch->inspector, INSPECT_ANY_NODE))
        return inspect_read(batch->inspector, INSPECT_ANY_NODE, name->text, state, &deadline);
    for (size_t i = index; i < batch->count; i++) /* the next request frees these replies */
        if (batch->names[i].node == name->node)
            batch->replies[i] = NULL;
    return inspect_read(batch->inspector, name->node, name->text, state, &deadline);
}
