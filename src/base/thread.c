/*
 * Starts threads with a stack of a fixed size. glibc takes the default size of a stack from
 * `ulimit -s`, which is meant for the job. A small limit is too small for a name lookup, and a
 * large one can exceed `ulimit -v`.
 */
#include "base/thread.h"

#define STACK_BYTES ((size_t)256 * 1024)

int thread_start(pthread_t *thread, void *(*run)(void *), void *argument)
{
    pthread_attr_t attributes;
    int error = pthread_attr_init(&attributes);
    if (error != 0)
        return error;
    error = pthread_attr_setstacksize(&attributes, STACK_BYTES);
    if (error == 0)
        error = pthread_create(thread, &attributes, run, argument);
    pthread_attr_destroy(&attributes);
    return error;
}
