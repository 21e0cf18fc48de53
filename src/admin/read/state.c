/*
 * Parses the reply of the script STATUS. A server may send anything. What does not fit or is not
 * valid is left out, and passwords are hidden.
 */
#include "admin/read/state.h"

#include <string.h>

#include "base/clock.h"
#include "base/text.h"
#include "command/command.h"

struct script_call lock_state_call(const struct keys *keys)
{
    return (struct script_call){
        .script = &SCRIPT_STATUS,
        .keys = keys->all,
        .arguments[SCRIPT_ARG_TIME] = script_number(clock_wall_ms()),
        .arguments[STATUS_ARG_LIST_MAX] = script_number(STATE_LIST_MAX),
    };
}

static void read_holder(struct lock_state *state, const struct reply *value,
                        const struct reply *left, int64_t now_ms)
{
    if (value->kind != REPLY_STRING)
        return;
    struct holder_state holder = {.left_ms = -1, .age_ms = -1, .value_length = value->length};
    struct text copy = TEXT_OVER(holder.value);
    text_add_bytes(&copy, value->bytes, value->length);
    (void)reply_number(left, &holder.left_ms);
    holder_parse(value->bytes, value->length, &holder.holder);
    holder_hide_secrets(&holder.holder);
    if (holder.holder.kind != HOLDER_OTHER_PROGRAM)
        holder.age_ms = now_ms > holder.holder.start_ms ? now_ms - holder.holder.start_ms : 0;
    if (holder.holder.kind == HOLDER_PAUSE) {
        state->is_paused = true;
        state->pause = holder;
    } else if (state->holder_count < STATE_LIST_MAX) {
        state->holders[state->holder_count++] = holder;
    }
}

/*
 * Reads a queue entry, MODE:METHOD:TOKEN:TAIL. TAIL has the same format as in the value of a
 * holder, so we add the missing fields and parse the result.
 */
static void read_waiter(struct lock_state *state, const struct reply *entry)
{
    if (entry->kind != REPLY_STRING || state->waiter_count == STATE_LIST_MAX)
        return;
    const char *method = strchr(entry->bytes, ':');
    const char *token = method != NULL ? strchr(method + 1, ':') : NULL;
    const char *tail = token != NULL ? strchr(token + 1, ':') : NULL;
    if (tail == NULL)
        return;
    char storage[HOLDER_VALUE_MAX + 1];
    struct text value = TEXT_OVER(storage);
    text_addf(&value, "redislock1%.*s:0:granted:0%s", (int)(tail - token), token, tail);

    struct waiter_state *waiter = &state->waiters[state->waiter_count];
    holder_parse(value.at, value.length, &waiter->who);
    holder_hide_secrets(&waiter->who);
    if (waiter->who.kind == HOLDER_OTHER_PROGRAM)
        return;
    waiter->mode = entry->bytes[0] == 'x'   ? LOCK_MODE_EXCLUSIVE
                   : entry->bytes[0] == 's' ? LOCK_MODE_SHARED
                                            : LOCK_MODE_SLOTS;
    state->waiter_count++;
}

bool lock_state_parse(struct lock_state *state, const struct reply *reply)
{
    int64_t now_ms;
    if (reply->count != 6 || !reply_number(&reply->items[0], &now_ms) ||
        !reply_number(&reply->items[3], &state->waiting) ||
        !reply_number(&reply->items[4], &state->holding))
        return false;
    const struct reply *holders = &reply->items[1];
    const struct reply *waiters = &reply->items[2];
    state->is_paused = false;
    state->holder_count = 0;
    state->waiter_count = 0;
    for (size_t i = 0; i + 1 < holders->count; i += 2)
        read_holder(state, &holders->items[i], &holders->items[i + 1], now_ms);
    for (size_t i = 0; i < waiters->count; i++)
        read_waiter(state, &waiters->items[i]);
    record_parse(&state->record, &reply->items[5], now_ms,
                 state->holder_count > 0 ? &state->holders[0].holder : NULL);
    return true;
}

bool lock_state_is_held(const struct lock_state *state)
{
    return state->holder_count > 0 || state->is_paused;
}

bool lock_state_exists(const struct lock_state *state)
{
    return state->record.exists || lock_state_is_held(state);
}

int64_t lock_state_unlisted_holders(const struct lock_state *state)
{
    int64_t unlisted = state->holding - (int64_t)state->holder_count;
    return unlisted > 0 ? unlisted : 0;
}

bool holder_state_is_running(const struct holder_state *holder)
{
    enum holder_kind kind = holder->holder.kind;
    return kind == HOLDER_HELD || kind == HOLDER_SHARED || kind == HOLDER_SLOT;
}

bool holder_state_has_lease(const struct holder_state *holder)
{
    return holder_state_is_running(holder) && holder->left_ms >= 0 &&
           holder->left_ms <= holder->holder.ttl_ms;
}

bool holder_state_is_token(const struct holder_state *holder)
{
    return strcmp(holder->holder.stored_command, COMMAND_OF_TOKENS) == 0;
}

bool holder_state_is_overdue(const struct holder_state *holder)
{
    /* a renewal is due after a third of the TTL */
    return holder_state_has_lease(holder) && !holder_state_is_token(holder) &&
           holder->left_ms < holder->holder.ttl_ms / 2;
}
