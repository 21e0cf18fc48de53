/*
 * Classifies the processes of a job, as docs/processes.md describes. The members are those
 * that must end before the lock is released; services and background processes may continue. A
 * process stays a member if it gets another parent, group or session, and its children are members.
 *
 *     a run       members_note_signal before each signal; after the command members_note_end or
 *                 members_note_killed, and then members_terminate
 *     --attach    members_of_script
 *
 * Call members_update from time to time, because the origin of an orphan is unknown if its parent
 * ends before the next search. Like those of process.h, these functions do not use malloc.
 */
#ifndef REDISLOCK_JOB_MEMBERS_H
#define REDISLOCK_JOB_MEMBERS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/text.h"
#include "job/descendants.h"
#include "job/process.h"

#define MEMBERS_START_MS 250 /* from the fork until `nohup` or `setsid` has taken effect */

/* All fields are private. Zero: there are no members. */
struct members {
    struct process_table table;                                  /* from the last search */
    int64_t searched_ms;                                         /* when it began */
    enum { RULE_NONE, RULE_AFTER_SIGNAL, RULE_AFTER_KILL } rule; /* applied by each search */
    unsigned child_marks;                                        /* for new children of the root */
    pid_t command;                                               /* while it runs; otherwise 0 */
    pid_t group;                                                 /* of the command */
    pid_t session;
    pid_t script;       /* of --attach; otherwise 0 */
    pid_t script_group; /* the group that it leads; 0 if the last search has not found it */
    bool group_had_term;
    pid_t orphans[PROCESS_CHILDREN_MAX]; /* from members_note_orphans */
    size_t orphan_count;
};

/* Returns the members for --attach: the descendants of the script, from the first search on. */
struct members members_of_script(pid_t script);

void members_free(struct members *members);

/* Searches for the members. Returns false if /proc cannot be read or if there is no memory. */
bool members_update(struct members *members, const struct descendants *who);

/* Signals the members that the last search has found, and returns their number. 0 only counts. */
int members_signal(const struct members *members, int signal);

/* Returns the same number, and adds "sleep (4711), …" to `names`. */
int members_name(const struct members *members, struct text *names);

/* Returns true if a member is outside of the command's session, as after `setsid service &`. */
bool members_have_left_session(const struct members *members);

/*
 * Records which processes have lost their parent so far. Call this from time to time if a signal
 * can reach the job before members_note_signal. It is much faster than a search.
 */
void members_note_orphans(struct members *members, const struct descendants *who);

/* A signal for the command. */
struct command_signal {
    pid_t command;
    int number;
    bool is_alone;      /* the command is the only process of the job, so no search is needed */
    bool has_arrived;   /* the terminal has sent it already */
    bool reaches_group; /* false: only the command gets it */
    bool keeps_members; /* those of earlier signals, even if they have detached since then */
};

/* The processes below the command and in its process group become members, except services. */
void members_note_signal(struct members *members, const struct descendants *who,
                         const struct command_signal *signal);

/*
 * The processes that the command has started since the signal become members, unless they are
 * services. With `all`, every descendant becomes a member.
 */
void members_note_end(struct members *members, const struct descendants *who, bool all);

/*
 * For a command that a signal from elsewhere has killed: all descendants become members, except
 * services and background processes. `group` was the process group of the command.
 */
void members_note_killed(struct members *members, const struct descendants *who, pid_t group);

/* Returns true if a member is so new that it may become a service within MEMBERS_START_MS. */
bool members_are_starting(const struct members *members, const struct descendants *who);

/*
 * Sends TERM to the members that have not had it, and continues the suspended ones. Members outside
 * of the command's session get it only with `all_sessions`. Without /proc, the members are the
 * process group of the command, if it has its own.
 */
void members_terminate(struct members *members, bool all_sessions);

#endif
