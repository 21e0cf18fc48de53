/*
 * Finds a server that a quorum names twice, by comparing the run IDs of the servers. Without them,
 * two addresses lead to the same server if one of them was refused because of the token of the
 * other. That needs no additional request.
 */
#include "lock/duplicates.h"

#include <string.h>

bool duplicates_need_ids(const struct voters *voters)
{
    for (int i = 1; i < voters->count; i++)
        if (voters->all[i].url->db != voters->all[0].url->db)
            return true;
    return false;
}

static void read_id(struct voter *voter, const void *context, const struct deadline *deadline)
{
    (void)context;
    if (voter->id[0] == '\0')
        (void)server_read_run_id(voter->lock->server, voter->id, deadline);
}

void duplicates_read_ids(struct voters *voters, struct deadline deadline)
{
    voters_ask(voters, read_id, NULL, deadline);
}

static bool is_same_server(const struct voter *one, const struct voter *other)
{
    if (one->id[0] != '\0' && other->id[0] != '\0')
        return strcmp(one->id, other->id) == 0;
    struct holder holder;
    holder_parse(other->lock->value, strlen(other->lock->value), &holder);
    return one->result == LOCK_HELD && holder.kind != HOLDER_OTHER_PROGRAM &&
           strcmp(one->lock->blocker.holder.token, holder.token) == 0;
}

bool duplicates_find(const struct voters *voters, const struct voter *pair[2])
{
    for (int i = 1; i < voters->count; i++) {
        for (int j = 0; j < i; j++) {
            pair[0] = &voters->all[j];
            pair[1] = &voters->all[i];
            if (is_same_server(pair[0], pair[1]) || is_same_server(pair[1], pair[0]))
                return true;
        }
    }
    return false;
}
