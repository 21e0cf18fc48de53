/*
 * Finds a lock name for each primary of a cluster. The hash slots are computed here, because the
 * documented ACL does not allow CLUSTER KEYSLOT.
 */
#include "admin/doctor/cluster.h"

#include "admin/doctor/info.h"
#include "admin/doctor/server.h"
#include "redis/route.h"

/* Reads {first hash slot, last hash slot, primary, replicas…}. */
static bool read_range(const struct reply *range, const struct url *url,
                       struct doctor_primary *primary)
{
    struct url_place sender = {.port = url->port};
    struct text host = TEXT_OVER(sender.host);
    int64_t first;
    text_add(&host, url->host);
    if (range->kind != REPLY_ARRAY || range->count < 3 || !reply_number(&range->items[0], &first) ||
        first < 0 || first >= HASH_SLOTS)
        return false;
    primary->hash_slot = (int)first;
    return route_read_place(&range->items[2], &sender, &primary->place);
}

static size_t read_primaries(const struct reply *ranges, const struct url *url,
                             struct doctor_primary *primaries)
{
    size_t count = 0;
    for (size_t i = 0; i < ranges->count && count < SERVER_MASTERS_MAX; i++) {
        if (!read_range(&ranges->items[i], url, &primaries[count]))
            return 0;
        size_t same = 0;
        while (same < count && !url_same_place(&primaries[same].place, &primaries[count].place))
            same++;
        count += same == count;
    }
    return count;
}

size_t doctor_cluster_find(struct doctor *doctor, struct server *server, const struct url *url,
                           struct doctor_primary primaries[SERVER_MASTERS_MAX])
{
    const struct reply *reply =
        doctor_server_ask(doctor, server, (const char *const[]){"INFO", NULL});
    int64_t enabled = doctor_info_number(reply, "cluster_enabled");
    if (enabled == 0 && url->scheme != URL_CLUSTER)
        return 0;
    reply = doctor_server_ask(doctor, server, (const char *const[]){"CLUSTER", "SLOTS", NULL});
    size_t count =
        reply != NULL && reply->kind == REPLY_ARRAY ? read_primaries(reply, url, primaries) : 0;
    doctor->has_nodes |= enabled > 0 || count > 0;
    if (count == 0 && (enabled > 0 || (enabled < 0 && url->scheme == URL_CLUSTER)))
        doctor_warn("cannot check the other nodes of the cluster, because CLUSTER SLOTS %s",
                    reply == NULL ? "is refused: allow +cluster|slots"
                                  : "does not list them: run redis-cli --cluster check");
    return count;
}

/* Continues a CRC-16/XMODEM, the hash function of Redis Cluster. */
static unsigned add_to_hash(unsigned hash, const char *string)
{
    for (; *string != '\0'; string++) {
        hash ^= (unsigned)(unsigned char)*string << 8;
        for (int bit = 0; bit < 8; bit++)
            hash = (hash & 0x8000) != 0 ? (hash << 1) ^ 0x11021 : hash << 1;
    }
    return hash;
}

void doctor_cluster_move_key(struct text *key, int hash_slot)
{
    const unsigned hash = add_to_hash(0, key->at);
    char digits[16];
    int number = 0;
    do {
        struct text suffix = TEXT_OVER(digits);
        text_add_int(&suffix, number++);
    } while (add_to_hash(hash, digits) % HASH_SLOTS != (unsigned)hash_slot);
    text_add(key, digits);
}
