/* Decides what the results of the single servers mean for the quorum. */
#include "lock/votes.h"

#include <string.h>

int votes_needed(const struct voters *voters)
{
    return voters->count / 2 + 1;
}

static bool has_result(const struct voter *voter, enum lock_result result)
{
    return voter->result == result && voter->lock->state != STATE_REJOINED;
}

int votes_count(const struct voters *voters, enum lock_result result)
{
    int count = 0;
    for (int i = 0; i < voters->count; i++)
        count += has_result(&voters->all[i], result);
    return count;
}

bool votes_have_majority(const struct voters *voters)
{
    return votes_count(voters, LOCK_OK) >= votes_needed(voters);
}

int64_t votes_confirmed_ms(const struct voters *voters)
{
    int64_t earliest_ms = INT64_MAX;
    for (int i = 0; i < voters->count; i++) {
        const struct voter *voter = &voters->all[i];
        if (has_result(voter, LOCK_OK))
            earliest_ms = clock_min(earliest_ms, voter->lock->confirmed_ms);
    }
    return earliest_ms;
}

const struct voter *votes_find(const struct voters *voters, enum lock_result result)
{
    for (int i = 0; i < voters->count; i++)
        if (voters->all[i].result == result)
            return &voters->all[i];
    return NULL;
}

/* --- Failures and losses ---------------------------------------------------------------------- */

/* Returns true if the other servers are not enough for a majority. */
static bool prevents_majority(const struct voters *voters, int count)
{
    return count > voters->count - votes_needed(voters);
}

bool votes_are_interrupted(const struct voters *voters)
{
    for (int i = 0; i < voters->count; i++)
        if (voters->all[i].result == LOCK_FAILED &&
            voters->all[i].lock->failure == FAILURE_INTERRUPTED)
            return true;
    return false;
}

const struct voter *votes_find_broken(const struct voters *voters)
{
    const struct voter *silent = votes_find(voters, LOCK_UNAVAILABLE);
    return silent != NULL ? silent : votes_find(voters, LOCK_FAILED);
}

bool votes_are_too_few(const struct voters *voters)
{
    int count = 0;
    for (int i = 0; i < voters->count; i++)
        count += !lock_is_answered(voters->all[i].result);
    return prevents_majority(voters, count);
}

const struct voter *votes_find_failed(const struct voters *voters)
{
    int count = votes_count(voters, LOCK_FAILED) + votes_count(voters, LOCK_OTHER_SLOTS);
    const struct voter *failed = votes_find(voters, LOCK_FAILED);
    if (prevents_majority(voters, count))
        return failed != NULL ? failed : votes_find(voters, LOCK_OTHER_SLOTS);
    for (int i = 0; i < voters->count; i++) {
        const struct voter *voter = &voters->all[i];
        count += voter->result == LOCK_UNAVAILABLE && voter->lock->failure == FAILURE_LOGIN_EXPIRED;
        if (prevents_majority(voters, count))
            return voter;
    }
    return NULL;
}

const struct voter *votes_find_lost(const struct voters *voters)
{
    const struct voter *found = NULL;
    int count = 0;
    for (int i = 0; i < voters->count; i++) {
        const struct voter *voter = &voters->all[i];
        bool is_lost = lock_is_lost(voter->lock, voter->result);
        count += is_lost;
        if (is_lost && (found == NULL || voter->result == LOCK_TAKEN))
            found = voter;
    }
    return prevents_majority(voters, count) ? found : NULL;
}

/* --- After ACQUIRE ---------------------------------------------------------------------------- */

/* One record is enough, because the other servers may have missed a run. */
bool votes_grant_lock(const struct voters *voters)
{
    return votes_have_majority(voters) && votes_find(voters, LOCK_DONE) == NULL &&
           votes_find(voters, LOCK_EXHAUSTED) == NULL;
}

int64_t votes_largest_fence(const struct voters *voters)
{
    int64_t fence = 0;
    for (int i = 0; i < voters->count; i++) {
        const struct voter *voter = &voters->all[i];
        if (voter->result == LOCK_OK && voter->lock->fence > fence)
            fence = voter->lock->fence;
    }
    return fence;
}

struct lock_attempt votes_latest_attempt(const struct voters *voters)
{
    struct lock_attempt attempt = {.number = 0};
    for (int i = 0; i < voters->count; i++) {
        const struct voter *voter = &voters->all[i];
        if (voter->result == LOCK_OK && voter->lock->attempt.number > attempt.number)
            attempt = voter->lock->attempt;
    }
    return attempt;
}

int votes_count_answers(const struct voters *voters)
{
    return votes_count(voters, LOCK_OK) + votes_count(voters, LOCK_HELD) +
           votes_count(voters, LOCK_HEAD_START) + votes_count(voters, LOCK_EXHAUSTED);
}

int votes_count_held_by(const struct voters *voters, const struct holder *holder)
{
    int count = 0;
    for (int i = 0; i < voters->count; i++) {
        const struct holder *other = &voters->all[i].lock->blocker.holder;
        count += voters->all[i].result == LOCK_HELD && other->pid == holder->pid &&
                 strcmp(other->stored_host, holder->stored_host) == 0;
    }
    return count;
}

const struct voter *votes_find_held(const struct voters *voters)
{
    const struct voter *found = NULL;
    int most = 0;
    for (int i = 0; i < voters->count; i++) {
        const struct voter *voter = &voters->all[i];
        const struct lock_blocker *blocker = &voter->lock->blocker;
        if (voter->result != LOCK_HELD)
            continue;
        int count = votes_count_held_by(voters, &blocker->holder);
        /* a server that has lost its data and got the lock back names a shorter time */
        if (found == NULL || count > most ||
            (count == most && blocker->age_ms > found->lock->blocker.age_ms)) {
            found = voter;
            most = count;
        }
    }
    return found;
}

const struct voter *votes_find_refusal(const struct voters *voters)
{
    const struct voter *done = votes_find(voters, LOCK_DONE);
    const struct voter *head_start = votes_find(voters, LOCK_HEAD_START);
    const struct voter *exhausted = votes_find(voters, LOCK_EXHAUSTED);
    const struct voter *held = votes_find_held(voters);
    if (done != NULL)
        return done;
    if (votes_count_answers(voters) < votes_needed(voters))
        return votes_find_failed(voters);
    bool has_holder = held != NULL && votes_count_held_by(voters, &held->lock->blocker.holder) >=
                                          votes_needed(voters);
    if (head_start != NULL && !has_holder)
        return head_start;
    /* the last attempt of --attempts may still be running, although a server lacks its lock */
    if (held != NULL && held->lock->blocker.holder.kind == HOLDER_HELD)
        return held;
    return exhausted != NULL ? exhausted : held;
}

bool votes_lack_pause(const struct voters *voters)
{
    int count = 0;
    for (int i = 0; i < voters->count; i++) {
        const struct voter *voter = &voters->all[i];
        count += lock_is_answered(voter->result) && voter->lock->seen_pause.until_ms == 0;
    }
    return count >= votes_needed(voters);
}

int64_t votes_lost_pause_until(const struct voters *voters)
{
    int64_t until_ms = 0;
    for (int i = 0; i < voters->count; i++) {
        const struct seen_pause *pause = &voters->all[i].lock->seen_pause;
        if (pause->has_ended)
            return 0;
        until_ms = clock_max(until_ms, pause->lost_until_ms);
    }
    return until_ms;
}
