/*
 * Receives signals. redislock blocks all signals that concern a job at the start, and reads them
 * from a descriptor, so that no signal is lost between two steps.
 */
#ifndef REDISLOCK_JOB_SIGNALS_H
#define REDISLOCK_JOB_SIGNALS_H

#include <signal.h>
#include <stdbool.h>
#include <sys/signalfd.h>

struct signals {
    int fd; /* readable when a signal is pending */
    /*
     * The signals that ask a program to end, unless the caller ignores them: HUP, INT, QUIT and
     * TERM, and those that end it by default and that timeout(1), systemd or a resource limit can
     * send, such as ALRM and XCPU. Also all real-time signals.
     */
    sigset_t fatal;
    sigset_t reported;      /* these, SIGCHLD, and the signals that are forwarded to the command */
    sigset_t original_mask; /* the caller's: the command gets it back */
    bool chld_ignored;      /* the caller ignores SIGCHLD, and so will the command */
};

/*
 * Blocks the signals. At first the descriptor reports only those in `fatal`, so that it can be the
 * `wake_fd` of a deadline. Returns false with errno on failure.
 */
bool signals_open(struct signals *signals);

/*
 * From now on, the descriptor also reports SIGCHLD and the signals that are forwarded to the
 * command. Call this before the command is started. Returns false with errno on failure.
 */
bool signals_before_command(const struct signals *signals);

/* From now on, the descriptor reports only `fatal` signals again. */
void signals_after_command(const struct signals *signals);

/* Reads the next signal. Returns false if there is none. */
bool signals_next(const struct signals *signals, struct signalfd_siginfo *info);

/* Reads the next `fatal` signal, and drops the others. Returns 0 if there is none. */
int signals_next_fatal(const struct signals *signals);

/* Returns true if there is such a signal. Does not read it. */
bool signals_fatal_is_pending(const struct signals *signals);

/* Returns true if `set` contains a `fatal` signal. */
bool signals_has_fatal(const struct signals *signals, const sigset_t *set);

/* Restores the signal mask and the ignored signals of the caller. Async-signal-safe. */
void signals_restore(const struct signals *signals);

/* Ends this process with a signal. Returns only if that is impossible, as for process 1. */
void signals_end_process(int signal);

#endif
