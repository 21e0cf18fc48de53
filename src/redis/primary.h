/*
 * Finds the primary that a URL leads to, and verifies that a connection still leads to it.
 *
 * A connection that is logged in is kept until its replacement is logged in. The passwords of some
 * services expire after minutes, but their connections stay valid.
 */
#ifndef REDISLOCK_REDIS_PRIMARY_H
#define REDISLOCK_REDIS_PRIMARY_H

#include "redis/client.h"
#include "redis/route.h"

#define SENTINEL_TRUST_MS 100  /* the answer of a sentinel is used for this long */
#define CLUSTER_TRUST_MS  1000 /* the same for a node of a cluster; a failover takes longer */

/* What a call does to a lock. This decides what may happen if a server or the network fails. */
enum server_purpose {
    /*
     * It may acquire the lock. A call that fails is withdrawn, as far as the system has not sent it
     * yet: it must not acquire a lock when the network works again.
     */
    SERVER_ACQUIRES,
    /*
     * It does not acquire a lock. If no sentinel or no new primary answers, it may use the last known
     * primary, which may not know a new holder after a failover.
     */
    SERVER_RENEWS,
    SERVER_RELEASES /* the same, and the call may be delivered after its deadline */
};

/* The owner initializes the first four members, and closes the clients. The others start as 0. */
struct primary {
    const struct url *url;
    enum url_scheme kind; /* that of the URL; URL_CLUSTER after a redirect */
    struct client client;
    struct client sentinel;

    struct route route;
    struct url_place connected; /* the address of `client` */
    uint64_t connections;       /* made so far */
    bool has_refused;           /* the server has refused a call that another one may accept */
    struct url_place named;     /* by a sentinel */
    int64_t asked_ms;           /* when the sentinels were last asked (clock_boot_ms) */
    bool has_answer;            /* one of them has answered then */
    int64_t answer_ms;          /* how long they took */
};

/* Prepares primary.client for one call. After a failure, client.why is the reason. */
enum failure primary_connect(struct primary *primary, enum server_purpose purpose,
                             const struct deadline *deadline);

/* After the call: fails if the replies may be from an old primary. They are then invalid. */
enum failure primary_confirm(struct primary *primary, enum server_purpose purpose,
                             const struct deadline *deadline);

/* After a failed call: the next connection uses another address or node, if there are several. */
void primary_skip_address(struct primary *primary);

/* After an error reply: the next call uses another server, if that may help. */
void primary_note_refusal(struct primary *primary, enum failure error);

/* Directs the next calls to another node of a cluster; after ASK, until primary_end_ask. */
void primary_follow(struct primary *primary, const struct redirect *redirect);
void primary_end_ask(struct primary *primary);

#endif
