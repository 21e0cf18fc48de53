/* Decides when a holder tries to subscribe. redis/client keeps the subscription afterwards. */
#include "redis/subscription.h"

#define AFTER_FLOOD_MS 60000

/*
 * A refusal may end: Redis 8.8 refuses SUBSCRIBE while its memory is full. If it does not end, each
 * attempt adds to the server's ACL LOG. So the delay doubles each time.
 */
#define FIRST_DELAY_MS 500

/* One may be lost to an outage. Two show a proxy that ignores pub/sub or closes the connection. */
#define CONNECTIONS_LOST_MAX 2

/*
 * Valkey 8.0.0 and 8.0.1 reply NOSUB if the connection is not subscribed (valkey#759). They check
 * the ACL first, so this error also shows that the user may unsubscribe.
 */
static bool allows_unsubscribe(const struct reply *reply)
{
    return reply_is_push(reply, "unsubscribe") ||
           (reply->kind == REPLY_ERROR && text_after(reply->bytes, "NOSUB ") != NULL);
}

/* UNSUBSCRIBE comes first: without the permission for it, a subscriber cannot send a renewal. */
static bool subscribe(struct client *client, const char *channel, const struct deadline *deadline)
{
    const struct client_command leave = CLIENT_COMMAND("UNSUBSCRIBE");
    const struct client_command join = CLIENT_COMMAND("SUBSCRIBE", channel);
    const struct reply *reply;
    if (client_call(client, &leave, 1, &reply, deadline) != NO_FAILURE ||
        !allows_unsubscribe(reply))
        return false;
    return client_call(client, &join, 1, &reply, deadline) == NO_FAILURE &&
           reply_is_push(reply, "subscribe");
}

static bool is_flooded(const struct client *client)
{
    return client->flooded_ms != 0 && clock_boot_ms() < client->flooded_ms + AFTER_FLOOD_MS;
}

bool subscription_is_due(const struct subscription *subscription, const struct primary *primary)
{
    const struct client *client = &primary->client;
    bool is_refused = primary->connections == subscription->refused_on &&
                      clock_boot_ms() < subscription->retry_ms;
    return client->link.channel == NULL && primary->connections > subscription->avoided_until &&
           !is_refused && !is_flooded(client) && client_is_connected(client);
}

bool subscription_try(struct subscription *subscription, struct primary *primary,
                      const char *channel, const struct deadline *deadline)
{
    struct client *client = &primary->client;
    if (client_is_connected(client) && subscribe(client, channel, deadline)) {
        client_keep_subscribed(client, channel);
        subscription->connections_lost = 0;
        subscription->delay_ms = 0;
        return true;
    }
    if (client_is_connected(client)) {
        subscription->refused_on = primary->connections;
        subscription->delay_ms = clock_max(2 * subscription->delay_ms, FIRST_DELAY_MS);
        subscription->retry_ms = clock_boot_ms() + subscription->delay_ms;
        return true;
    }
    if (++subscription->connections_lost >= CONNECTIONS_LOST_MAX) /* the next one only renews */
        subscription->avoided_until = primary->connections + 1;
    return false;
}

bool subscription_end_if_flooded(struct client *client, const struct deadline *deadline)
{
    return client->link.channel == NULL || !is_flooded(client) ||
           client_unsubscribe(client, deadline) == NO_FAILURE;
}

struct pollfd subscription_watch(const struct client *client)
{
    const struct client_link *link = &client->link;
    struct pollfd watched = {link->connection.fd, POLLRDHUP, 0};
    /* a message that has arrived with the last reply has left the socket, but that is writable */
    if (link->channel != NULL)
        watched.events = POLLRDHUP | (reply_reader_has_more(link->reader) ? POLLOUT : POLLIN);
    return watched;
}
