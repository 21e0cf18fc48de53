/*
 * Lists the allowed changes between the states of a token. Only test builds check the table,
 * because an abort would kill a job that may be healthy.
 */
#include "lock/state.h"

#include <assert.h>

#define TO(state) (1U << STATE_##state)

static const unsigned transitions[STATE_COUNT] = {
    [STATE_IDLE] = TO(UNKNOWN) | TO(QUEUED) | TO(VOTED) | TO(HELD) | TO(CANCELLING),
    [STATE_UNKNOWN] = TO(IDLE) | TO(QUEUED) | TO(VOTED) | TO(HELD) | TO(CANCELLING),
    [STATE_QUEUED] = TO(IDLE) | TO(UNKNOWN) | TO(HELD) | TO(CANCELLING),
    [STATE_VOTED] = TO(UNKNOWN) | TO(HELD) | TO(CANCELLING),
    [STATE_HELD] =
        TO(UNKNOWN) | TO(QUEUED) | TO(REJOINED) | TO(RELEASING) | TO(RELEASED) | TO(CANCELLING),
    [STATE_REJOINED] = TO(UNKNOWN) | TO(HELD) | TO(RELEASING) | TO(RELEASED),
    [STATE_RELEASING] = TO(RELEASED) | TO(CANCELLING),
    [STATE_RELEASED] = TO(IDLE),
    [STATE_CANCELLING] = TO(IDLE),
};

bool state_may_change(enum token_state from, enum token_state to)
{
    return from == to || (transitions[from] & (1U << to)) != 0;
}

void state_change(enum token_state *state, enum token_state to)
{
#ifdef REDISLOCK_ASSERT
    assert(state_may_change(*state, to));
#endif
    *state = to;
}

bool state_has_value(enum token_state state)
{
    return state == STATE_VOTED || state == STATE_HELD || state == STATE_REJOINED ||
           state == STATE_RELEASING;
}
