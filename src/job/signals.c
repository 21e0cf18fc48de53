/*
 * Blocks the signals that redislock handles, and reads them from a descriptor. A signal that the
 * caller ignores stays ignored, for redislock and for the command.
 */
#include "job/signals.h"

#include <stddef.h>
#include <unistd.h>

#define LENGTH(array) (sizeof(array) / sizeof((array)[0]))

/* These signals end a program, as do the real-time signals. */
static const int fatal[] = {
    SIGHUP,    SIGINT, SIGQUIT, SIGTERM, SIGALRM, SIGVTALRM, SIGPROF, SIGXCPU, SIGIO, SIGPWR,
#ifdef SIGSTKFLT
    SIGSTKFLT,
#endif
};
static const int forwarded[] = {SIGUSR1, SIGUSR2, SIGWINCH, SIGCONT, SIGTSTP};
/*
 * These signals are blocked and ignored: the first two come from our own writes to a closed pipe or
 * beyond the limit of a file, the others from a terminal that belongs to another process group.
 */
static const int silent[] = {SIGPIPE, SIGXFSZ, SIGTTIN, SIGTTOU};

/*
 * Adds the signals that the caller does not ignore. The kernel discards the others, as long as they
 * are not blocked.
 */
static void add(sigset_t *set, const int *signals, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct sigaction action;
        if (sigaction(signals[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(set, signals[i]);
    }
}

static void set_action(int signal, void (*action)(int))
{
    struct sigaction new = {.sa_handler = action};
    sigemptyset(&new.sa_mask);
    sigaction(signal, &new, NULL);
}

bool signals_open(struct signals *signals)
{
    sigemptyset(&signals->fatal);
    add(&signals->fatal, fatal, LENGTH(fatal));
    for (int signal = SIGRTMIN; signal <= SIGRTMAX; signal++)
        sigaddset(&signals->fatal, signal);
    signals->reported = signals->fatal;
    add(&signals->reported, forwarded, LENGTH(forwarded));
    sigaddset(&signals->reported, SIGCHLD);

    sigset_t blocked = signals->reported;
    for (size_t i = 0; i < LENGTH(silent); i++)
        sigaddset(&blocked, silent[i]);
    sigdelset(&blocked, SIGTSTP); /* until the command runs, ^Z suspends redislock */
    if (sigprocmask(SIG_BLOCK, &blocked, &signals->original_mask) != 0)
        return false;

    /*
     * A wait can last for weeks, and process 1 of a container adopts orphans. If SIGCHLD is ignored,
     * they do not become zombies.
     */
    struct sigaction before;
    sigaction(SIGCHLD, NULL, &before);
    signals->chld_ignored = before.sa_handler == SIG_IGN;
    set_action(SIGCHLD, SIG_IGN);

    signals->fd = signalfd(-1, &signals->fatal, SFD_CLOEXEC | SFD_NONBLOCK);
    return signals->fd >= 0;
}

bool signals_before_command(const struct signals *signals)
{
    /* if SIGCHLD is ignored, waitpid(2) does not return the status of the command */
    set_action(SIGCHLD, SIG_DFL);
    return sigprocmask(SIG_BLOCK, &signals->reported, NULL) == 0 &&
           signalfd(signals->fd, &signals->reported, 0) >= 0;
}

void signals_after_command(const struct signals *signals)
{
    (void)signalfd(signals->fd, &signals->fatal, 0);
}

bool signals_next(const struct signals *signals, struct signalfd_siginfo *info)
{
    return read(signals->fd, info, sizeof(*info)) == (ssize_t)sizeof(*info);
}

int signals_next_fatal(const struct signals *signals)
{
    struct signalfd_siginfo info;
    /* other signals can come just before the command is started: USR1, or CHLD for a child that
       this process had before it became redislock */
    while (signals_next(signals, &info))
        if (sigismember(&signals->fatal, (int)info.ssi_signo) == 1)
            return (int)info.ssi_signo;
    return 0;
}

/* On 64-bit systems, sigisemptyset(3) overlooks the real-time signals before glibc 2.40. */
bool signals_has_fatal(const struct signals *signals, const sigset_t *set)
{
    for (int signal = 1; signal <= SIGRTMAX; signal++)
        if (sigismember(set, signal) == 1 && sigismember(&signals->fatal, signal) == 1)
            return true;
    return false;
}

bool signals_fatal_is_pending(const struct signals *signals)
{
    sigset_t pending;
    sigpending(&pending);
    return signals_has_fatal(signals, &pending);
}

void signals_restore(const struct signals *signals)
{
    if (signals->chld_ignored)
        set_action(SIGCHLD, SIG_IGN);
    sigprocmask(SIG_SETMASK, &signals->original_mask, NULL);
}

void signals_end_process(int signal)
{
    sigset_t only;
    set_action(signal, SIG_DFL);
    sigemptyset(&only);
    sigaddset(&only, signal);
    sigprocmask(SIG_UNBLOCK, &only, NULL);
    (void)raise(signal);
}
