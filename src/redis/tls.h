/*
 * TLS is a module that is loaded only for rediss:// URLs, because linking OpenSSL would double the
 * time of every start. It is a shared library next to the program or in the library directory, or a
 * part of the program after `make static`.
 *
 * The module never waits. It returns what the socket must be ready for, and redis/connection waits
 * until its deadline.
 */
#ifndef REDISLOCK_REDIS_TLS_H
#define REDISLOCK_REDIS_TLS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/failure.h"
#include "base/text.h"
#include "redis/url.h"

struct tls_settings {
    /* file with trusted certificates; if `capath` is NULL, too, those of the system are used */
    const char *cacert;
    const char *capath; /* directory with trusted certificates, as c_rehash creates it; or NULL */
    const char *cert;   /* file with the client certificate; NULL: none */
    const char *key;    /* file with its key; NULL: `cert` contains it */
    const char *sni;    /* the name of the certificate, if it is not the host of the URL; or NULL */
    bool insecure;      /* accept any certificate */
};

struct tls_session;

enum io_result {
    IO_DONE,
    IO_WANTS_READ,
    IO_WANTS_WRITE,
    IO_CLOSED, /* by the server */
    IO_FAILED
};

/* After IO_FAILED or NULL, the functions have added the reason to `why`. */
struct tls_module {
    int version; /* TLS_MODULE_VERSION of the program it was built with */
    /* Uses `fd`, which must be connected and non-blocking, until close. Returns NULL on failure. */
    struct tls_session *(*open)(const struct tls_settings *settings, const struct url *url, int fd,
                                struct text *why);
    enum io_result (*handshake)(struct tls_session *session, struct text *why);
    enum io_result (*read)(struct tls_session *session, char *bytes, size_t size, size_t *got,
                           struct text *why);
    enum io_result (*write)(struct tls_session *session, const char *bytes, size_t length,
                            size_t *written, struct text *why);
    enum failure (*failure)(const struct tls_session *session); /* after IO_CLOSED or IO_FAILED */
    void (*close)(struct tls_session *session);
};

#define TLS_MODULE_VERSION 4 /* also changes with struct text, struct url and enum failure */

/* Returns the module, and loads it if necessary. Returns NULL if it cannot be loaded. */
const struct tls_module *tls_load(struct text *why);

/*
 * Loads the module if one of the URLs needs it. Call this before a long wait, during which an upgrade
 * could replace the file. A failure is reported later, by tls_load.
 */
void tls_preload(const struct url *urls, size_t count);

#endif
