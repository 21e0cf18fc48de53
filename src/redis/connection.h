/*
 * A connection to a server, with or without TLS. No function takes longer than its deadline.
 *
 * hiredis can open connections, too, but it does not know deadlines, and its sockets stay open in
 * the command that redislock runs.
 *
 * After an error, `why` contains the reason. It is added to the text, which usually names the
 * server already.
 */
#ifndef REDISLOCK_REDIS_CONNECTION_H
#define REDISLOCK_REDIS_CONNECTION_H

#include <stdbool.h>
#include <stddef.h>

#include "base/clock.h"
#include "base/failure.h"
#include "base/text.h"
#include "redis/resolve.h"
#include "redis/tls.h"
#include "redis/url.h"

/* How the kernel probes an idle connection (TCP keepalive). */
enum connection_probes {
    PROBES_NONE,
    PROBES_OF_WAITER, /* the connection fails within a minute if the server does not respond */
    PROBES_OF_HOLDER  /* it fails within seconds if the server's machine is back after a reset */
};

struct connection {
    int fd;                         /* -1: closed */
    struct resolve_address address; /* where it was opened to */
    const struct tls_module *module;
    struct tls_session *session; /* NULL: without TLS */
    enum connection_probes probes;
};

#define CONNECTION_CLOSED ((struct connection){.fd = -1})

/*
 * Connects to the host and port, or the socket, of `url`, and does the TLS handshake for rediss://.
 */
enum failure connection_open(struct connection *connection, const struct url *url,
                             const struct tls_settings *tls, const struct deadline *deadline,
                             struct text *why);
void connection_close(struct connection *connection);

/* Closes the connection and discards the data that the system has not delivered yet. */
void connection_abort(struct connection *connection);

/* Returns true if the server has closed the connection. Does not wait. */
bool connection_has_ended(const struct connection *connection);

/*
 * Returns false if the host of `url` is a name that now leads to other addresses than that of the
 * connection.
 */
bool connection_leads_to(const struct connection *connection, const struct url *url,
                         const struct deadline *deadline);

/* Starts these probes, unless the connection has them already. */
void connection_keep_alive(struct connection *connection, enum connection_probes probes);

/* Sends all bytes. After an error, the server may have received some of them. */
enum failure connection_send(struct connection *connection, const char *bytes, size_t length,
                             const struct deadline *deadline, struct text *why);

/* Waits for data and stores 1 to `size` bytes. Their number is in `*received`. */
enum failure connection_receive(struct connection *connection, char *bytes, size_t size,
                                const struct deadline *deadline, size_t *received,
                                struct text *why);

#endif
