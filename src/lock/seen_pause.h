/*
 * The pause that a waiter has seen on one server. ACQUIRE receives its IDs back, and finds out
 * whether the server has lost it. All times are by clock_boot_ms.
 */
#ifndef REDISLOCK_LOCK_SEEN_PAUSE_H
#define REDISLOCK_LOCK_SEEN_PAUSE_H

#include <stdbool.h>
#include <stdint.h>

#define SEEN_PAUSE_IDS_MAX 255

/* Starts as zero. */
struct seen_pause {
    char ids[SEEN_PAUSE_IDS_MAX + 1]; /* see src/lua/lib/pauses.lua */
    int64_t until_ms;                 /* 0: the server has no pause */
    int64_t lost_until_ms;            /* the planned end of a pause that it has lost; 0: none */
    bool has_ended;                   /* by --resume or by its expiry */
};

/* Call one of these three after each answer to ACQUIRE. */
void seen_pause_note_found(struct seen_pause *pause, const char *ids, int64_t left_ms);
void seen_pause_note_not_found(struct seen_pause *pause);
void seen_pause_note_lost(struct seen_pause *pause);

/* Returns the IDs for the next ACQUIRE, or "" if no pause is to be expected. */
const char *seen_pause_ids(const struct seen_pause *pause);

/* Returns the time that a lost pause would have left, but only once; otherwise 0. */
int64_t seen_pause_take_loss_ms(struct seen_pause *pause);

#endif
