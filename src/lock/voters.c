/*
 * Asks each server in a thread of its own, which ends with the answer. If there is no thread for a
 * server, it is asked before the next one.
 */
#include "lock/voters.h"

#include <pthread.h>

#define STACK_BYTES ((size_t)256 * 1024)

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

static bool start_thread(pthread_t *thread, struct call *call)
{
    pthread_attr_t attributes;
    if (pthread_attr_init(&attributes) != 0)
        return false;
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    bool has_started = pthread_create(thread, &attributes, run_call, call) == 0;
    pthread_attr_destroy(&attributes);
    return has_started;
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
        if (!is_last && start_thread(&threads[thread_count], &calls[i]))
            thread_count++;
        else
            run_call(&calls[i]);
    }
    for (int i = 0; i < thread_count; i++)
        pthread_join(threads[i], NULL);
}
