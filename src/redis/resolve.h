/*
 * Finds the addresses of a host name.
 *
 * They are kept until the process ends. An attempt to connect only has a short time, so a lookup
 * continues after the attempt has ended, and the next attempt uses its result. All functions are
 * thread-safe.
 */
#ifndef REDISLOCK_REDIS_RESOLVE_H
#define REDISLOCK_REDIS_RESOLVE_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "base/clock.h"
#include "base/failure.h"

#define RESOLVE_ADDRESSES_MAX     16
#define RESOLVE_FAILED_REFRESH_MS 100 /* between two lookups, after resolve_rotate */

struct resolve_address {
    socklen_t length;
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
        struct sockaddr_un local; /* never the result of a lookup */
    } to;
};

struct resolve_result {
    int count;
    struct resolve_address addresses[RESOLVE_ADDRESSES_MAX]; /* in the order in which to try them */
};

bool resolve_same_address(const struct resolve_address *a, const struct resolve_address *b);

/*
 * Finds at least one address of `host`, which may be an IP address, too. If addresses are known, it
 * only waits for a second for newer ones. On failure, `*why` is a static text with the reason.
 */
enum failure resolve_host(const char *host, uint16_t port, const struct deadline *deadline,
                          struct resolve_result *result, const char **why);

/* Call this after a successful attempt: later attempts start with `address`. */
void resolve_prefer(const char *host, uint16_t port, const struct resolve_address *address);

/* Call this after a failure: the next address comes first, and the next lookup is due soon. */
void resolve_rotate(const char *host, uint16_t port);

#endif
