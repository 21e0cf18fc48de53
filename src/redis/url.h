/*
 * Server addresses:
 *
 *     HOST[:PORT]
 *     redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]
 *     redis+sentinel://[[USER]:PASSWORD@]HOST[:PORT],HOST[:PORT],.../MASTER[/DATABASE]
 *     redis+cluster://[[USER]:PASSWORD@]HOST[:PORT],HOST[:PORT],...[/DATABASE]
 *     unix:///PATH[?db=DATABASE]
 *
 * With rediss instead of redis, TLS is used. valkey:// and valkeys:// are the same as redis:// and
 * rediss://.
 */
#ifndef REDISLOCK_REDIS_URL_H
#define REDISLOCK_REDIS_URL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/secret.h"

enum url_scheme {
    URL_TCP,
    URL_UNIX,
    URL_SENTINEL, /* the places are sentinels, which know the address of the primary */
    URL_CLUSTER   /* the places are some of the nodes, which redirect to the others */
};

#define URL_HOST_MAX     255
#define URL_PATH_MAX     107 /* without the final NUL */
#define URL_USER_MAX     255
#define URL_PASSWORD_MAX 4096
#define URL_DB_MAX       1000000
#define URL_PLACES_MAX   9
#define URL_MASTER_MAX   127

struct url_place {
    char host[URL_HOST_MAX + 1];
    uint16_t port;
};

struct url {
    enum url_scheme scheme;
    bool tls;
    bool has_ignored_parameter; /* see url_parse_shared */
    char host
        [URL_HOST_MAX +
         1]; /* a name or address, such as "db", "10.0.0.1" or "fe80::1%eth0"; not for unix:// */
    uint16_t port;
    char path[URL_PATH_MAX + 1]; /* of a unix:// socket */
    char user[URL_USER_MAX + 1]; /* "": none */
    struct secret password;
    int db;
    char master[URL_MASTER_MAX + 1]; /* the name that the sentinels use for the primary */
    int place_count;                 /* 0 for redis:// and unix:// */
    struct url_place *places;        /* `host` and `port` are those of the first one */
    const struct url *origin;        /* the URL from which url_at has made this one, or NULL */
};

/*
 * Parses a URL. Free it with url_wipe. Returns false if it is not valid; `*url` is then unchanged,
 * and `*why` continues a message that starts with the URL, such as "has no host".
 */
bool url_parse(const char *text, struct url *url, const char **why);

/*
 * Parses REDIS_URL, which hosting platforms set for other clients. Ignores parameters of these
 * clients, such as ?protocol=3, but not the database. Refuses a plain URL that asks for TLS. Changes
 * `text` only during the call.
 */
bool url_parse_shared(char *text, struct url *url, const char **why);

/* Overwrites the password and frees the memory. */
void url_wipe(struct url *url);

/*
 * Returns the URL with another host and port. It points to `url` and its password, so do not call
 * url_wipe for it.
 */
struct url url_at(const struct url *url, const struct url_place *place);

/* Returns the URL of a cluster without its places before `first`. Do not call url_wipe for it. */
struct url url_from_place(const struct url *url, int first);

bool url_same_place(const struct url_place *a, const struct url_place *b);

/* Returns true if both URLs lead to the same server, for any user and database. */
bool url_same_server(const struct url *a, const struct url *b);

/* --- For messages: the text always ends with a NUL, and is cut to `size` --- */

#define URL_SHOWN_MAX ((URL_HOST_MAX + 8) * URL_PLACES_MAX + URL_MASTER_MAX + 64)

/* Writes the URL without user and password. */
void url_show(const struct url *url, char *out, size_t size);

/*
 * Writes a URL that url_parse has refused, with *** for everything that may be a part of a
 * password.
 */
void url_redact(const char *given, char *out, size_t size);

/*
 * Returns the position of the password in the text of a valid URL, and its length, which is 0 if
 * there is none. Use it to overwrite the password, which is still percent-encoded, in the arguments
 * of the process.
 */
size_t url_find_password(const char *text, size_t *length);

#endif
