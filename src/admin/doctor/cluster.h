/*
 * Lets --doctor try each primary of a cluster. With random names, its result would depend on chance.
 */
#ifndef REDISLOCK_ADMIN_DOCTOR_CLUSTER_H
#define REDISLOCK_ADMIN_DOCTOR_CLUSTER_H

#include "admin/doctor/report.h"
#include "redis/server.h"

#define HASH_SLOTS 16384

struct doctor_primary {
    struct url_place place;
    int hash_slot; /* one of those that it serves */
};

/*
 * Finds the primaries of the cluster to which the server at `url` belongs, and returns their number.
 * Returns 0 if there is no cluster, or after a warning if they are unknown. Sets doctor.has_nodes
 * if there is a cluster.
 */
size_t doctor_cluster_find(struct doctor *doctor, struct server *server, const struct url *url,
                           struct doctor_primary primaries[SERVER_MASTERS_MAX]);

/* Adds up to 10 digits to a key without braces, so that it belongs to `hash_slot`. */
void doctor_cluster_move_key(struct text *key, int hash_slot);

#endif
