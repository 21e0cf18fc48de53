/* The types that describe any lock, on one server or on several. */
#ifndef REDISLOCK_LOCK_COMMON_H
#define REDISLOCK_LOCK_COMMON_H

#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/clock.h"
#include "base/failure.h"
#include "lock/holder.h"
#include "lock/missing_holder.h"
#include "lock/lease.h"
#include "lock/seen_pause.h"
#include "lock/state.h"
#include "redis/server.h"

#define LOCK_SERVERS_MAX 15

/*
 * After a failed run with --once, the lock remains held, so that a short outage does not make every
 * host fail. This lasts for a part of the time of --once, up to a limit.
 */
#define LOCK_FAILURE_HOLD_DIVISOR 10
#define LOCK_FAILURE_HOLD_MS      60000

enum lock_mode { LOCK_MODE_EXCLUSIVE, LOCK_MODE_SHARED, LOCK_MODE_SLOTS };

/*
 * Everything that the pointers lead to must outlive the lock.
 */
struct lock_settings {
    const char *name;
    const char *prefix;  /* of the keys */
    const char *command; /* shown to others as the command that holds the lock */
    pid_t pid;           /* the same for the process */
    const char *value;   /* a value printed by --acquire, to continue that lock; NULL: a new lock */
    struct lease lease;
    /* the lock remains held for this long, even after a shorter run; 0: none */
    int64_t min_hold_ms;
    enum lock_mode mode;
    int slots;         /* the largest number of holders with LOCK_MODE_SLOTS: 1..HOLDER_SLOTS_MAX */
    int wait_replicas; /* how many replicas must acknowledge that the lock was acquired */
    bool no_restore;   /* the lock is lost if its key is missing */
    int64_t once_ms;   /* the time of --once, for exclusive locks; 0: not given */
    int64_t requested_ms; /* with --once: when the run was requested (clock_boot_ms) */
    int attempts;         /* with --once: how often the job may start; 0: no limit */
    int64_t report_ms;    /* how long to report a success, even if the lease ends earlier */
    int server_count;
    const struct url *urls;        /* one for each server */
    struct server_settings server; /* for the first URL; the other servers have the same settings */
};

enum lock_result {
    LOCK_OK,
    LOCK_RESTORED,         /* the same, but the key was missing */
    LOCK_HELD,             /* another run holds the lock, or it is paused: see `blocker` */
    LOCK_DONE,             /* with --once: another run has done the job: see `success` */
    LOCK_EXHAUSTED,        /* with --attempts: the job must not start again: see `attempt.number` */
    LOCK_OTHER_SLOTS,      /* the others use another number of slots: see `blocker.slots` */
    LOCK_HEAD_START,       /* only inside lock/: the key is missing, but its holder may return */
    LOCK_DELETED,          /* our key is missing */
    LOCK_NEVER_HELD,       /* this server of a quorum has not granted us the lock */
    LOCK_SUCCESS_REJECTED, /* because another run may have held the lock */
    LOCK_TAKEN,            /* another holder has the lock: see `blocker` */
    LOCK_UNAVAILABLE,      /* no working server at the moment: see `failure` and `why` */
    LOCK_FAILED /* trying again does not help, or FAILURE_INTERRUPTED: see `failure`, `why` */
};

/* The holder of the lock, or one of several. If a paused lock has none, it is the pause. */
struct lock_blocker {
    struct holder holder;
    int64_t read_ms; /* when the server returned this (clock_boot_ms) */
    int64_t age_ms;  /* how long it held the lock at that time; -1: unknown */
    int64_t left_ms; /* the rest of its lease at that time; -1: unknown, or it does not expire */
    bool no_expiry;  /* only --unlock ends this lock */
    int64_t holders; /* the number of holders */
    int64_t ahead;   /* the number of waiters ahead of us in the queue */
    int64_t slots;   /* after LOCK_OTHER_SLOTS: the number in use; 1 for a lock without slots */
    /* the exit status of the last run if it has failed with --once and delays the next one, or -1 */
    int64_t failed_status;
    struct holder pause; /* if its kind is HOLDER_PAUSE */
    int64_t pause_left_ms;
};

/* The run that has done the job of --once. */
struct lock_success {
    char host[HOLDER_FIELD_MAX + 1];
    int64_t ended_ms;      /* clock_boot_ms */
    int64_t duration_ms;   /* -1: an administrator has marked the job as done */
    int64_t other_once_ms; /* its --once, if that or its program is not the same as ours; or 0 */
    char other_program[HOLDER_FIELD_MAX + 1];
    bool other_is_local; /* that run was on this host */

    int64_t interval_ms;      /* from its request to ours */
    int64_t host_interval_ms; /* from the previous request of this host to ours */
};

/*
 * One of the runs that have started for the same scheduled time of --once. Without --once, the
 * fields have no meaning, although `number` can be 1.
 */
struct lock_attempt {
    int64_t number;             /* from 1 */
    int64_t first_requested_ms; /* when the first one was requested (clock_boot_ms) */
};

/* Why a waiter repeats its request at intervals. */
struct lock_polling {
    enum polling_cause {
        POLLING_OFF,    /* it does not, because the server wakes it */
        POLLING_DENIED, /* the user may not subscribe */
        POLLING_OTHER
    } cause;
    char why[512];
};

struct lock_functions;

/* An open lock. Read its fields after a call, but do not change them. */
struct lock {
    const struct lock_functions *functions;
    struct lock_settings settings;
    struct server *server; /* NULL: several servers */
    const char *key;       /* the name of the lock in Redis */
    const char *value; /* the value of that key if we hold the lock on one server, otherwise "" */
    int64_t fence;     /* the fencing token */
    int slot;          /* 1..N with slots, otherwise 0 */
    int64_t confirmed_ms; /* when the last confirmed request was sent: t in lease.h */
    bool was_refused;     /* a server has answered at least once that another run holds the lock */
    struct lock_blocker blocker;
    struct lock_success success;
    struct lock_attempt attempt;
    enum failure failure;
    char why[512];     /* the reason of the failure, which names the server */
    char warning[512]; /* names the servers of a quorum that are replicas by mistake; "": none */

    /* Only for lock/ */
    enum token_state state; /* on one server; only server_lock.c changes it */
    int64_t acquired_ms;    /* when the run got the lock */
    bool needs_repair;      /* a server of the quorum lacks the lock */
    struct lock_polling polling;
    int64_t queue_number; /* 0: none yet */
    struct missing_holder missing;
    struct seen_pause seen_pause;
};

/* Informs the caller during a long call. */
struct lock_progress {
    /* Called after each request of a waiter that was refused. */
    void (*refused)(void *context, const struct lock_blocker *blocker,
                    const struct lock_polling *polling);
    /*
     * Called after each attempt without a working server, if there is time for another one. May be
     * NULL.
     */
    void (*unavailable)(void *context, const char *why);
    /* Called if a loss of data has ended a pause `left_ms` too early. May be NULL. */
    void (*pause_lost)(void *context, int64_t left_ms);
    void *context;
    bool watched; /* the reports are shown on a terminal, so ask the server every other second */
};

/* A run that has ended. */
struct lock_run_record {
    int64_t duration_ms; /* -1: from the acquisition until now */
    int status;          /* -1: unknown */
    bool only_if_held;   /* do not record the run if the lock was lost */
    bool cannot_start;   /* the command could not be started, which `status` explains */
    bool succeeded;      /* with --once: the job is done */
};

/* Returns false if the request has failed. */
static inline bool lock_is_answered(enum lock_result result)
{
    return result != LOCK_UNAVAILABLE && result != LOCK_FAILED;
}

/* Returns true if a holder's request has found neither its own key nor another holder to report. */
static inline bool lock_is_missing(enum lock_result result)
{
    return result == LOCK_DELETED || result == LOCK_NEVER_HELD || result == LOCK_SUCCESS_REJECTED;
}

/* Returns true if the result of a holder's request means that it has lost the lock. */
static inline bool lock_is_lost(const struct lock *lock, enum lock_result result)
{
    return lock_is_missing(result) || result == LOCK_TAKEN ||
           (result == LOCK_FAILED && lock->failure == FAILURE_NOT_A_LOCK);
}

/* --- Only for lock/ --------------------------------------------------------------------------- */

static inline bool lock_is_polling(const struct lock *lock)
{
    return lock->polling.cause != POLLING_OFF;
}

enum acquire_mode {
    ACQUIRE_TRY,
    ACQUIRE_SKIP,  /* if the lock is held, count a skipped run */
    ACQUIRE_WAIT,  /* if the lock is held, join the queue and subscribe to a channel */
    ACQUIRE_VOTE,  /* for a quorum: the run does not begin yet */
    ACQUIRE_REJOIN /* the same for a running job: a pause, --once and --attempts have no effect */
};

struct lock_wait {
    int64_t began_ms;
    bool watched;   /* see struct lock_progress */
    bool was_woken; /* the last request was earlier than planned, because of a message */
};

/* The single attempts behind lock.h, which repeats them. */
struct lock_functions {
    void (*close)(struct lock *lock);
    /*
     * Acquires the lock. After any other result, repeat or cancel it. Returns LOCK_HEAD_START
     * instead if `head_start` leaves the lock to a holder.
     */
    enum lock_result (*acquire)(struct lock *lock, enum acquire_mode mode,
                                struct head_start head_start, const struct deadline *deadline);
    /* After LOCK_HELD: sleeps until the next request is due. Otherwise as deadline_wait. */
    enum failure (*sleep)(struct lock *lock, struct lock_wait *wait,
                          const struct deadline *deadline);
    /*
     * Leaves the queue, removes the lock if we got it, and makes sure that a delayed request cannot
     * acquire it. With `count_skip`, the server counts a skipped run. Takes up to a second.
     */
    void (*cancel)(struct lock *lock, bool count_skip);
    enum lock_result (*renew)(struct lock *lock, const struct deadline *deadline);
    enum lock_result (*release)(struct lock *lock, const struct lock_run_record *record,
                                const struct deadline *deadline);
    enum lock_result (*check)(struct lock *lock, int64_t fence, const struct deadline *deadline);
    void (*forget)(struct lock *lock);
    bool (*listen)(struct lock *lock, const struct deadline *deadline);
    struct pollfd (*watch)(const struct lock *lock, int server);
};

#endif
