/*
 * Chooses the node for the next connection if a URL leads to several. There is no I/O here, so that
 * the unit tests cover every case.
 */
#include "redis/route.h"

#include <string.h>

#include "base/text.h"

bool redirect_parse(const char *reply, size_t length, struct redirect *redirect)
{
    bool ask = length > 4 && memcmp(reply, "ASK ", 4) == 0;
    if (!ask && (length <= 6 || memcmp(reply, "MOVED ", 6) != 0))
        return false;
    const char *slot = reply + (ask ? 4 : 6);
    const char *address = memchr(slot, ' ', length - (size_t)(slot - reply));
    const char *colon = memrchr(reply, ':', length); /* an IPv6 address has no brackets */
    if (address == NULL || colon == NULL || colon < ++address)
        return false;
    int64_t port = text_parse_number(colon + 1, length - (size_t)(colon + 1 - reply), 65535);
    size_t host = (size_t)(colon - address);
    /* the cluster prefers host names, but this node has none; it may be on the same host */
    if (host == 1 && *address == '?')
        host = 0;
    if (port < 1 || host > URL_HOST_MAX || memchr(address, '\0', host) != NULL)
        return false;
    *redirect = (struct redirect){.ask = ask, .place = {.port = (uint16_t)port}};
    memcpy(redirect->place.host, address, host);
    return true;
}

bool route_read_place(const struct reply *node, const struct url_place *sender,
                      struct url_place *place)
{
    int64_t port;
    if (node->kind != REPLY_ARRAY || node->count < 2 || !reply_number(&node->items[1], &port) ||
        port < 1 || port > 65535 || node->items[0].length > URL_HOST_MAX)
        return false;
    const struct reply *host = &node->items[0];
    if (host->kind == REPLY_STRING && host->length > 0 && !reply_is(host, "?"))
        memcpy(place->host, host->bytes, host->length + 1);
    else if (sender != NULL)
        *place = *sender;
    else
        return false;
    place->port = (uint16_t)port;
    return true;
}

struct url_place route_address(const struct route *route, const struct url *url)
{
    if (route->asked)
        return route->asked_to;
    if (route->moved)
        return route->moved_to;
    if (url->place_count > 0)
        return url->places[route->next];
    struct url_place place = {.port = url->port};
    memcpy(place.host, url->host, sizeof(place.host));
    return place;
}

void route_follow(struct route *route, const struct url *url, const struct redirect *redirect)
{
    struct url_place place = redirect->place;
    if (place.host[0] == '\0') {
        place = route_address(route, url);
        place.port = redirect->place.port;
    }
    route->asked = redirect->ask;
    route->moved = route->moved || !redirect->ask;
    *(redirect->ask ? &route->asked_to : &route->moved_to) = place;
}

void route_end_ask(struct route *route)
{
    route->asked = false;
}

void route_failed(struct route *route, const struct url *url)
{
    /* only the node that the redirect has named may have failed, not the one that sent it */
    if (!route->moved && !route->asked && url->place_count > 0)
        route->next = (route->next + 1) % url->place_count;
    route->moved = false;
    route->asked = false;
}
