/*
 * Starts threads with a stack of a fixed size. glibc takes the default size of a stack from
 * `ulimit -s`, which is meant for the job. A small limit is too small for a name lookup, and a
 * large one can exceed `ulimit -v`.
 */
#include "base/thread.h"

#include <signal.h>

#define STACK_BYTES ((size_t)256 * 1024)

/*
 * A thread inherits the signal mask. If it hangs, as in a name lookup, it could otherwise take a
 * signal that the main thread has blocked since then, and so end the process.
 */
static int create_without_signals(pthread_t *thread, const pthread_attr_t *attributes,
                                  void *(*run)(void *), void *argument)
{
    sigset_t blocked;
    sigset_t before;
    sigfillset(&blocked);
    sigdelset(&blocked, SIGSEGV); /* so that a sanitizer can report a crash */
    pthread_sigmask(SIG_BLOCK, &blocked, &before);
    int error = pthread_create(thread, attributes, run, argument);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error;
}

int thread_start(pthread_t *thread, void *(*run)(void *), void *argument)
{
    pthread_attr_t attributes;
    int error = pthread_attr_init(&attributes);
    if (error != 0)
        return error;
    error = pthread_attr_setstacksize(&attributes, STACK_BYTES);
    if (error == 0)
        error = create_without_signals(thread, &attributes, run, argument);
    pthread_attr_destroy(&attributes);
    return error;
}
