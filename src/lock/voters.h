/* The servers of a quorum, and how a request is sent to all of them at the same time. */
#ifndef REDISLOCK_LOCK_VOTERS_H
#define REDISLOCK_LOCK_VOTERS_H

#include "lock/common.h"

/* One of the servers. */
struct voter {
    struct lock *lock; /* has a token of its own, so that two addresses of one server are noticed */
    const struct url *url;
    char id[SERVER_ID_MAX + 1]; /* the run ID of the server; "": unknown */
    enum lock_result result;    /* of the last request */
};

struct voters {
    int count;
    struct voter all[LOCK_SERVERS_MAX];
};

/* Sends a request to one server. It runs in any thread, so it may only change `voter`. */
typedef void voter_request(struct voter *voter, const void *context,
                           const struct deadline *deadline);

/* Calls `request` for every server, and returns when all calls have ended. */
void voters_ask(struct voters *voters, voter_request *request, const void *context,
                struct deadline deadline);

#endif
