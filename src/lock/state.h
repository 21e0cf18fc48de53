/*
 * What one server may contain under our token. state.c lists the transitions.
 *
 * A token is replaced only in STATE_IDLE and STATE_RELEASED, after the server has confirmed that it
 * is no longer in use, or after its lease has ended.
 */
#ifndef REDISLOCK_LOCK_STATE_H
#define REDISLOCK_LOCK_STATE_H

#include <stdbool.h>

enum token_state {
    STATE_IDLE,     /* nothing */
    STATE_UNKNOWN,  /* a request without a reply may have acquired the lock, or still may */
    STATE_QUEUED,   /* an entry in the queue, or a grant that we have not claimed yet */
    STATE_VOTED,    /* the lock, but the quorum has not confirmed it yet */
    STATE_HELD,     /* the lock */
    STATE_REJOINED, /* the same, but it counts only after a majority was renewed without it */
    STATE_RELEASING, /* the lock or the record of the run: the release has begun, but is not confirmed */
    STATE_RELEASED,   /* the record of the run */
    STATE_CANCELLING, /* anything: we have given up the token, but CANCEL has not been answered */
    STATE_COUNT
};

bool state_may_change(enum token_state from, enum token_state to);

/* Changes the state. A build with REDISLOCK_ASSERT aborts if this transition is not allowed. */
void state_change(enum token_state *state, enum token_state to);

/* Returns true if we have the value of the lock on this server, and have not released it. */
bool state_has_value(enum token_state state);

#endif
