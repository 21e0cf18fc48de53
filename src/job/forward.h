/* Forwards the signals that redislock receives to the command, and records which it has had. */
#ifndef REDISLOCK_JOB_FORWARD_H
#define REDISLOCK_JOB_FORWARD_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/signalfd.h>

#include "job/job.h"

#define FORWARD_REPEATED_MS      100 /* the same signal from the same process is sent only once */
#define FORWARD_REPEATED_STOP_MS 250 /* the same for a signal that would stop the job */

/* All fields are private. */
struct forward {
    struct job *job;
    sigset_t received; /* by the command, of those that can end it */
    struct signalfd_siginfo last;
    int64_t last_ms;
    bool command_ended;     /* its PID may now belong to another process */
    bool command_suspended; /* while redislock runs, so no shell continues it */
    bool
        awaits_suspension; /* after TSTP: redislock suspends itself when the command is suspended */
};

struct forward forward_make(struct job *job);

/* Returns true for TERM, INT and QUIT. */
bool forward_requests_end(int signal);

/* Returns true if the command has received one of these. */
bool forward_has_requested_end(const struct forward *forward);

/* Returns the forwarded signal that has killed the command, or 0. */
int forward_fatal_signal(const struct forward *forward, int wait_status);

/*
 * Detects a repetition of the signal that was last given to forward_note_last. timeout(1) sends its
 * signal to redislock and then to the whole process group.
 */
bool forward_is_repeated(const struct forward *forward, const struct signalfd_siginfo *info,
                         int64_t within_ms);
void forward_note_last(struct forward *forward, const struct signalfd_siginfo *info);

/*
 * Call this before a signal that can end the command. It records the signal, and searches for the
 * members of the job, unless the command `is_alone`.
 */
void forward_prepare(struct forward *forward, const struct signalfd_siginfo *info, bool is_alone);

/* Returns false if the terminal has sent the signal to the job, and for CONT after the lease. */
bool forward_is_needed(const struct forward *forward, const struct signalfd_siginfo *info);

/* Call this after TSTP for the running command, whether it was forwarded or has arrived already. */
void forward_on_tstp(struct forward *forward);

/*
 * Call these with the results of waitpid(2) for the command. A suspended command also suspends
 * redislock if that has received TSTP, or if the caller's shell must take the terminal back.
 */
void forward_on_suspended(struct forward *forward, int signal);
void forward_on_continued(struct forward *forward);
void forward_on_ended(struct forward *forward);

/* Continues the command if it is suspended, so that it receives a signal such as TERM. */
void forward_continue(struct forward *forward);

#endif
