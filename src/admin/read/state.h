/*
 * Everything that one server stores about a lock, and the script call that reads it.
 */
#ifndef REDISLOCK_ADMIN_READ_STATE_H
#define REDISLOCK_ADMIN_READ_STATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "admin/read/record.h"
#include "lock/common.h"
#include "lock/holder.h"
#include "lock/keys.h"
#include "redis/script.h"

#define STATE_LIST_MAX 100 /* at most this many holders and waiters are listed */

struct holder_state {
    struct holder holder;
    int64_t left_ms;     /* the rest of its lease; -1: it does not expire */
    int64_t age_ms;      /* how long it has held the lock; -1: unknown */
    size_t value_length; /* may be larger than HOLDER_VALUE_MAX; `value` is then not complete */
    char value[HOLDER_VALUE_MAX + 1];
};

struct waiter_state {
    enum lock_mode mode;
    struct holder who; /* only TTL, host, process ID, user and command */
};

/* This struct is too large for the stack. */
struct lock_state {
    struct record record;
    bool is_paused;
    struct holder_state pause; /* who has paused the lock; it is not one of the holders */
    int64_t holding;           /* the number of holders, of which `holder_count` are listed */
    size_t holder_count;
    int64_t waiting; /* the number of waiters, of which `waiter_count` are listed */
    size_t waiter_count;
    struct holder_state holders[STATE_LIST_MAX];
    struct waiter_state waiters[STATE_LIST_MAX];
};

/* Returns true if the lock has a holder or is paused. */
bool lock_state_is_held(const struct lock_state *state);

/* Returns how many holders `state` does not list, because it has room only for the first ones. */
int64_t lock_state_unlisted_holders(const struct lock_state *state);

/* Returns false for a free lock without a record. */
bool lock_state_exists(const struct lock_state *state);

/* Returns the call of the script STATUS. `keys` must outlive it. */
struct script_call lock_state_call(const struct keys *keys);

/* Returns false if this is not a reply to that call. */
bool lock_state_parse(struct lock_state *state, const struct reply *reply);

/* Returns true if a job of redislock is running under this holder. */
bool holder_state_is_running(const struct holder_state *holder);

/* Returns true if the time left is the rest of a TTL. With --min-hold, it can be longer. */
bool holder_state_has_lease(const struct holder_state *holder);

/* Returns true if the holder is a token of --acquire, which redislock does not renew. */
bool holder_state_is_token(const struct holder_state *holder);

/* Returns true if redislock should have renewed the lock by now. */
bool holder_state_is_overdue(const struct holder_state *holder);

#endif
