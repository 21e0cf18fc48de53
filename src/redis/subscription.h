/*
 * Subscribes a holder to a channel, on the connection that it also uses for renewals.
 *
 * A renewal must not depend on this. So pub/sub is first tried between two renewals, and only a
 * connection on which it has worked sends it together with a renewal.
 */
#ifndef REDISLOCK_REDIS_SUBSCRIPTION_H
#define REDISLOCK_REDIS_SUBSCRIPTION_H

#include <poll.h>

#include "redis/primary.h"

/* Starts as zero. */
struct subscription {
    uint64_t refused_on;    /* the number of the connection that has last refused it */
    int64_t retry_ms;       /* when to try again on that connection (clock_boot_ms) */
    int64_t delay_ms;       /* from the refusal to that time; 0 after a success */
    uint64_t avoided_until; /* the number of the last connection on which not to try it at all */
    int connections_lost;   /* by the last attempts in a row */
};

/* Returns true if the connection is not subscribed, and there was no recent refusal or flood. */
bool subscription_is_due(const struct subscription *subscription, const struct primary *primary);

/* These two return false if the connection is lost. */
bool subscription_try(struct subscription *subscription, struct primary *primary,
                      const char *channel, const struct deadline *deadline);
bool subscription_end_if_flooded(struct client *client, const struct deadline *deadline);

/* Returns what to poll for: the end of the connection, or a message. */
struct pollfd subscription_watch(const struct client *client);

#endif
