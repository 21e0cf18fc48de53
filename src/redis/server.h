/*
 * Calls to the Redis server that a URL leads to, which redis/primary finds.
 *
 * The first call connects. The connection is closed if a reply is missing, so an error never
 * affects the next call. Each call makes one attempt; repeat it if it makes sense.
 * Scripts are called with redis/script.
 *
 * Only one thread may use a server at a time.
 */
#ifndef REDISLOCK_REDIS_SERVER_H
#define REDISLOCK_REDIS_SERVER_H

#include <poll.h>

#include "redis/primary.h"

/* Everything that the pointers lead to must outlive the server. */
struct server_settings {
    const struct url *url;
    const char *user;              /* if the URL has none; NULL: the default user */
    const struct secret *password; /* if the URL has none; it may not be set */
    /* the file with `password`, which is read again after a refused login; or NULL */
    const char *password_file;
    const struct tls_settings *tls;         /* for rediss:// */
    const char *sentinel_user;              /* NULL: the default user */
    const struct secret *sentinel_password; /* NULL or not set: none */
    const char *sentinel_password_file;     /* as password_file */
    /* the host comes from a reply, so messages must not contain a password that is in it */
    bool named_by_server;
    bool is_only_url; /* not a part of a quorum */
};

struct server;

/* Does not connect. Returns NULL if memory runs out. */
struct server *server_open(const struct server_settings *settings);
void server_close(struct server *server);

/* Returns the URL without the password, for messages. */
const char *server_address(const struct server *server);

/* Returns the TCP port of the last connection, also behind a Sentinel or in a cluster. */
int server_port(const struct server *server);

/*
 * Returns true if the other nodes of a cluster may be used. A server must not direct a login or a
 * vote to an address of its choice, so these require redis+cluster://.
 */
bool server_may_redirect(const struct server *server);

/*
 * Sends commands in one write and reads one reply to each. The replies are valid until the next
 * call. An error reply is a reply, too: see server_note_refusal. Any result except NO_FAILURE means that
 * there are no replies. If a login or certificate has worked before, its refusal is
 * FAILURE_LOGIN_EXPIRED.
 */
enum failure server_call(struct server *server, enum server_purpose purpose,
                         const struct client_command *commands, int count,
                         const struct reply **replies, const struct deadline *deadline);

/* The same for one command of strings, which ends with NULL, and SERVER_ACQUIRES. */
enum failure server_ask(struct server *server, const char *const *words, const struct reply **reply,
                        const struct deadline *deadline);

/*
 * Waits for a message after script_run has subscribed to a channel. Any other call ends the
 * subscription.
 */
enum failure server_listen(struct server *server, const struct reply **message,
                           const struct deadline *deadline);

/* --- After a call --- */

/* Returns the time just before the last call sent its commands (clock_boot_ms). */
int64_t server_sent_ms(const struct server *server);

/*
 * Returns the time limit for an attempt that usually gets `usual_ms`: at least twice the duration
 * of the last successful call. So a slow server can be used, too.
 */
int64_t server_time_limit(const struct server *server, int64_t usual_ms);

/* A working server answers within this time, unless it is very slow. */
#define SERVER_ANSWER_MS 500

/*
 * Describes the last error in one line without a secret, and names the server. If an attempt had
 * less time than SERVER_ANSWER_MS, this is the reason of the attempt before it, which says more than
 * "no answer in time".
 */
const char *server_why(const struct server *server);

/*
 * After a failed call: returns true if the connection was made by an earlier call, and was broken.
 * The server may be well, so try again immediately.
 */
bool server_connection_was_broken(const struct server *server);

/* After a failed call: returns true if the server may have run the commands. */
bool server_outcome_unknown(const struct server *server);

/* Returns the class of an error reply, which server_why then describes. */
enum failure server_note_refusal(struct server *server, const struct reply *reply);

/* Describes a reply that makes no sense in server_why. Returns FAILURE_NONSENSE. */
enum failure server_note_nonsense(struct server *server, const char *what);

/* --- The connection --- */

/*
 * Returns the number of the present connection, or 0 if there is none. Each connection of a server
 * has another number.
 */
uint64_t server_connection(const struct server *server);

/* Returns the socket or -1. Only use it with poll(2). */
int server_socket(const struct server *server);

void server_disconnect(struct server *server);

/* --- The subscription of a holder --- */

/* Returns true if a subscription is worth trying, and there is time for it. */
bool server_should_subscribe(const struct server *server, const struct deadline *deadline);

/*
 * Tries to subscribe to `channel`, until the connection ends or a call has SERVER_RELEASES. Each call
 * discards the messages before it. Returns false if the attempt has cost the connection.
 */
bool server_subscribe(struct server *server, const char *channel, const struct deadline *deadline);

/* Leaves the channel after a flood of messages. Returns false if that has cost the connection. */
bool server_unsubscribe_if_flooded(struct server *server, const struct deadline *deadline);

/* Returns that channel, or NULL if there is no such subscription. */
const char *server_channel(const struct server *server);

/* Returns what to poll for: the end of the connection, or a message in that channel. */
struct pollfd server_watch(const struct server *server);

/* --- For redis/script --- */

/* Call this after the reply to SUBSCRIBE. */
void server_note_subscribed(struct server *server);

/*
 * After FAILURE_UNREACHABLE: returns true if the server closes each connection that subscribes to
 * `channel` in a transaction, but replies to other commands.
 */
bool server_probe_close_on_subscribe(struct server *server, const struct text *channel,
                                     const struct deadline *deadline);

/*
 * After FAILURE_REDIRECTED: the next call goes to the other node. Returns server_may_redirect.
 */
bool server_follow(struct server *server);

/* Ends a redirect that was only valid for one call. */
void server_end_ask(struct server *server);

/*
 * After an error reply that ends an attempt: another connection is made if it may lead to a better
 * result.
 */
void server_give_up(struct server *server, enum failure error);

/* --- Information about the server --- */

#define SERVER_ID_MAX 64

/*
 * Copies the server's run ID into `id`. It is the same for all names, addresses and databases of a
 * server, and changes when the server is restarted. It is "" if the user may not run INFO.
 */
enum failure server_read_run_id(struct server *server, char id[SERVER_ID_MAX + 1],
                                const struct deadline *deadline);

#define SERVER_MASTERS_MAX 1024 /* a cluster has up to 1,000 nodes */

struct server_masters {
    struct url_place *at; /* free() it after NO_FAILURE */
    size_t count;         /* 0: the server does not belong to a cluster */
    /* not NO_FAILURE: the server has refused the command, and server_why says why */
    enum failure refused;
};

/* Finds the primaries of the cluster to which the server belongs. */
enum failure server_find_masters(struct server *server, struct server_masters *masters,
                                 const struct deadline *deadline);

#endif
