/*
 * Asks each server in a thread of its own, which ends with the answer. If there is no thread for a
 * server, it is asked before the next one.
 */
#include "lock/voters.h"

#include "base/thread.h"

struct call {
    voter_request *request;
    struct voter *voter;
    const void *context;
    const struct deadline *deadline;
};

static void *run_call(void *argument)
{
    const struct call *call = argument;
    call->request(call->voter, call->context, call->deadline);
    return NULL;
}

void voters_ask(struct voters *voters, voter_request *request, const void *context,
                struct deadline deadline)
{
    struct call calls[LOCK_SERVERS_MAX];
    pthread_t threads[LOCK_SERVERS_MAX];
    int thread_count = 0;
    for (int i = 0; i < voters->count; i++) {
        bool is_last = i + 1 == voters->count; /* this thread asks it */
        calls[i] = (struct call){request, &voters->all[i], context, &deadline};
        if (!is_last && thread_start(&threads[thread_count], run_call, &calls[i]) == 0)
            thread_count++;
        else
            run_call(&calls[i]);
    }
    for (int i = 0; i < thread_count; i++)
        pthread_join(threads[i], NULL);
}
