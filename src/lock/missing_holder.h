/*
 * Answers one question for a run that requests the lock: if the key is missing, may its holder still be
 * running? ACQUIRE receives the answer, and compares it with the record on the server.
 *
 * - The known holder: a waiter has seen an exclusive holder on this server. If its key disappears
 *   without a release, the waiter does not acquire the lock until that lease is over.
 * - The head start: after an outage, any holder gets a moment to restore its key or to report its
 *   success. A quorum has one head start for all servers.
 * - Woken holders: a holder that listens to its channel gets a head start as well, to restore its
 *   key or to stop its job. So do shared and slot holders after one of them was restored.
 *
 * Times that end with _server_ms are by the server's clock, the others by clock_boot_ms.
 */
#ifndef REDISLOCK_LOCK_MISSING_HOLDER_H
#define REDISLOCK_LOCK_MISSING_HOLDER_H

#include <stdbool.h>
#include <stdint.h>

#include "lock/holder.h"

/* Zero: there is none. */
struct known_holder {
    int64_t fence;
    int64_t mark; /* with which ACQUIRE recognizes its release */
    int64_t ttl_ms;
    int64_t until_ms;  /* the end of its lease */
    int64_t expiry_ms; /* of its key, at the earliest */
    int64_t expiry_server_ms;
    bool may_renew; /* until_ms does not include the renewals that we have not seen */
};

/* Starts as zero. */
struct missing_holder {
    struct known_holder known;
    bool saw_outage; /* since the last answer to ACQUIRE */
};

enum yield {
    YIELD_TO_NOBODY,
    YIELD_TO_RESTORING, /* shared and slot holders */
    YIELD_TO_LISTENING  /* also those */
};

/* The longest time for which these holders can delay an attempt. */
#define YIELD_LISTENING_MS 2000
#define YIELD_RESTORING_MS 5000

/* The holders to which one request leaves a missing lock. */
struct head_start {
    int64_t outage_ms; /* not 0: all, also if the lock only expires within this time */
    enum yield yields_to;
};

#define NO_HEAD_START ((struct head_start){0, YIELD_TO_NOBODY})

/* --- Events --- */

/* Call this if the request of `sent_ms` has found a holder whose key expires in `left_ms`. */
void missing_holder_note_seen(struct missing_holder *missing, const struct holder *holder,
                              int64_t mark, int64_t left_ms, int64_t sent_ms,
                              int64_t now_server_ms);

/* Call this if the key of the known holder is missing although it has not released the lock. */
void missing_holder_note_not_found(struct missing_holder *missing, int64_t now_server_ms);

/* Call this if the server has not worked since `since_ms`. */
void missing_holder_note_outage(struct missing_holder *missing, int64_t since_ms);

/* Call this after each attempt to acquire the lock, which includes its head start. */
void missing_holder_end_attempt(struct missing_holder *missing, bool was_answered);

/* --- Answers --- */

/* Returns the rest of the known holder's lease, or 0. */
int64_t missing_holder_left_ms(const struct missing_holder *missing);

/* Returns when to find out whether the known holder has renewed the lock, or CLOCK_NEVER. */
int64_t missing_holder_check_at(const struct missing_holder *missing);

/*
 * Returns how long the next attempt leaves a missing lock to its holder, or 0. `awaits_success`:
 * this run has --once, and has found the lock held.
 */
int64_t missing_holder_head_start_ms(const struct missing_holder *missing, int64_t ttl_ms,
                                     bool awaits_success);

/* Returns the holders that may delay an attempt, if they have done so for `delayed_ms`. */
enum yield missing_holder_yields_to(int64_t delayed_ms);

#endif
