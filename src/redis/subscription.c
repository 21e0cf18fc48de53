/* Decides when a holder tries to subscribe. redis/client keeps the subscription afterwards. */
#include "redis/subscription.h"

#define AFTER_FLOOD_MS 60000

/* One may be lost to an outage. Two show a proxy that ignores pub/sub or closes the connection. */
#define CONNECTIONS_LOST_MAX 2

/* Returns FAILURE_DENIED if the server has another reply than `confirmation`. */
static enum failure send_command(struct client *client, struct client_command command,
                                 const char *confirmation, const struct deadline *deadline)
{
    const struct reply *reply;
    enum failure failure = client_call(client, &command, 1, &reply, deadline);
    return failure == NO_FAILURE && !reply_is_push(reply, confirmation) ? FAILURE_DENIED : failure;
}

/* UNSUBSCRIBE comes first: without the permission for it, a subscriber cannot send a renewal. */
static enum failure subscribe(struct client *client, const char *channel,
                              const struct deadline *deadline)
{
    const struct client_command leave = CLIENT_COMMAND("UNSUBSCRIBE");
    const struct client_command join = CLIENT_COMMAND("SUBSCRIBE", channel);
    enum failure failure = send_command(client, leave, "unsubscribe", deadline);
    return failure == NO_FAILURE ? send_command(client, join, "subscribe", deadline) : failure;
}

static bool is_flooded(const struct client *client)
{
    return client->flooded_ms != 0 && clock_boot_ms() < client->flooded_ms + AFTER_FLOOD_MS;
}

bool subscription_is_due(const struct subscription *subscription, const struct primary *primary)
{
    const struct client *client = &primary->client;
    return client->link.channel == NULL && primary->connections > subscription->refused_until &&
           !is_flooded(client) && client_is_connected(client);
}

bool subscription_try(struct subscription *subscription, struct primary *primary,
                      const char *channel, const struct deadline *deadline)
{
    struct client *client = &primary->client;
    if (client_is_connected(client) && subscribe(client, channel, deadline) == NO_FAILURE) {
        client_keep_subscribed(client, channel);
        subscription->connections_lost = 0;
        return true;
    }
    subscription->refused_until = primary->connections;
    if (client_is_connected(client))
        return true;
    if (++subscription->connections_lost >= CONNECTIONS_LOST_MAX)
        subscription->refused_until++; /* the next connection is only for renewals */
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
        watched.events |= reply_reader_has_more(link->reader) ? POLLOUT : POLLIN;
    return watched;
}
