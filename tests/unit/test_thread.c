/*
 * Threads leave the signals to the main thread.
 */
#include "base/thread.h"

#include <signal.h>

#include "check.h"

static void *read_mask(void *mask)
{
    pthread_sigmask(SIG_BLOCK, NULL, mask);
    return NULL;
}

int main(void)
{
    const int signals[] = {SIGHUP,  SIGINT,  SIGQUIT,  SIGTERM,     SIGTSTP,
                           SIGCONT, SIGUSR1, SIGWINCH, SIGRTMIN + 3};
    sigset_t of_main;
    sigset_t of_thread;
    pthread_t thread;
    sigemptyset(&of_main);
    sigemptyset(&of_thread);
    pthread_sigmask(SIG_SETMASK, &of_main, NULL);
    if (CHECK_INT(thread_start(&thread, read_mask, &of_thread), 0, "the thread starts"))
        pthread_join(thread, NULL);
    read_mask(&of_main);
    for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++) {
        CHECK_INT(sigismember(&of_thread, signals[i]), 1, "the thread blocks signal %d",
                  signals[i]);
        CHECK_INT(sigismember(&of_main, signals[i]), 0, "the main thread does not");
    }
    return check_done();
}
