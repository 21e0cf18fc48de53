/* Follows a pause from one answer to the next. Its loss only matters until its planned end. */
#include "lock/seen_pause.h"

#include "base/clock.h"
#include "base/text.h"
#include "lua/scripts.h"

_Static_assert(LUA_PAUSE_IDS_LENGTH <= SEEN_PAUSE_IDS_MAX, "all IDs fit");

void seen_pause_note_found(struct seen_pause *pause, const char *ids, int64_t left_ms)
{
    struct text text = TEXT_OVER(pause->ids);
    text_add(&text, ids);
    pause->until_ms = clock_boot_ms() + left_ms;
    pause->has_ended = false;
}

void seen_pause_note_not_found(struct seen_pause *pause)
{
    if (pause->until_ms != 0)
        pause->has_ended = true;
    pause->until_ms = 0;
}

void seen_pause_note_lost(struct seen_pause *pause)
{
    pause->lost_until_ms = pause->until_ms;
    pause->until_ms = 0;
}

const char *seen_pause_ids(const struct seen_pause *pause)
{
    return clock_boot_ms() < pause->until_ms ? pause->ids : "";
}

int64_t seen_pause_take_loss_ms(struct seen_pause *pause)
{
    int64_t left_ms = clock_max(pause->lost_until_ms - clock_boot_ms(), 0);
    pause->lost_until_ms = 0;
    return left_ms;
}
