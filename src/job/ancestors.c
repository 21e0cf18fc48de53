/*
 * Searches the ancestors of this process for the holder of a lock. A parent is assumed to wait for
 * its child. The exception is a redislock that has adopted an orphan, unless it runs with
 * --wait-descendants.
 */
#include "job/ancestors.h"

#include <signal.h>
#include <unistd.h>

#include "job/nested.h"
#include "job/process.h"

/*
 * A handler for this signal stands for --wait-descendants. Every user can see it in /proc, exec(2)
 * does not pass it on, and unlike a variable it survives `env -i` and sudo. It is never called.
 */
#define WAITING_SIGNAL SIGURG

static void do_nothing(int signal)
{
    (void)signal;
}

void ancestors_announce_waiting(void)
{
    struct sigaction action = {.sa_handler = do_nothing};
    sigemptyset(&action.sa_mask);
    sigaddset(&action.sa_mask, WAITING_SIGNAL);
    sigprocmask(SIG_BLOCK, &action.sa_mask, NULL);
    sigaction(WAITING_SIGNAL, &action, NULL);
}

enum ancestor ancestors_find_holder(pid_t holder)
{
    bool is_detached = false;
    struct process child = {.pid = getpid(), .parent = getppid()};
    for (struct process parent; process_read(child.parent, &parent); child = parent) {
        bool is_redislock = nested_is_redislock(&parent);
        if (is_redislock && (parent.caught & process_signal_bit(WAITING_SIGNAL)) != 0)
            is_detached = false;
        else if (is_redislock && nested_has_adopted(parent.pid, child.pid))
            is_detached = true;
        if (holder != 0 ? parent.pid == holder : is_redislock)
            return is_detached ? ANCESTOR_DETACHED : ANCESTOR_WAITS;
    }
    return ANCESTOR_NONE;
}
