/*
 * Everything that can go wrong between redislock and its servers. All layers use the same values,
 * from the reply of a server to the exit status.
 *
 * A function that returns NO_FAILURE has succeeded. To add a failure, add a value here and a row in
 * failure.c.
 *
 * Some failures have special cases, which only differ in the advice. Test for these failures with
 * failure_is instead of ==.
 */
#ifndef REDISLOCK_BASE_FAILURE_H
#define REDISLOCK_BASE_FAILURE_H

#include <stdbool.h>

#include "base/status.h"

enum failure {
    NO_FAILURE,
    FAILURE_INTERRUPTED,    /* by the wake_fd of the deadline, usually because of a signal */
    FAILURE_UNREACHABLE,    /* cannot resolve the name or connect, or the connection was closed */
    FAILURE_LATE,           /* no answer until the deadline */
    FAILURE_BUSY,           /* LOADING, BUSY, TRYAGAIN, too many clients … */
    FAILURE_READONLY,       /* the server is a replica */
    FAILURE_WRITES_REFUSED, /* OOM, MISCONF, NOREPLICAS: only reading is possible */
    FAILURE_REDIRECTED,     /* MOVED, ASK: another node of the cluster has the key */
    FAILURE_NO_SCRIPT,      /* EVALSHA of a script that the server does not know */
    FAILURE_NO_MAJORITY,    /* of the servers of a quorum */
    FAILURE_FEW_REPLICAS,   /* acknowledged the lock, so it was released again (--wait-replicas) */
    FAILURE_UNTRUSTED,      /* TLS: redislock or the server did not accept a certificate */
    FAILURE_DENIED,         /* NOAUTH, WRONGPASS, NOPERM, protected mode */
    FAILURE_LOGIN_EXPIRED,  /* a login or certificate that has worked before is refused now */
    FAILURE_BAD_DATABASE,   /* SELECT was refused */
    FAILURE_IS_CLUSTER,     /* the server is a node of a cluster, but the URL does not say so */
    FAILURE_SAME_SERVER,    /* two addresses of a quorum belong to one server */
    FAILURE_NOT_A_LOCK,     /* the key has another type */
    FAILURE_NONSENSE,       /* a protocol error, or an unexpected reply */
    FAILURE_OS,             /* no memory or descriptors on this host */

    /* Special cases of FAILURE_UNREACHABLE */
    FAILURE_NO_ADDRESS,      /* the name cannot be resolved */
    FAILURE_NO_CONNECTION,   /* it was refused, or there is no route */
    FAILURE_NO_SOCKET,       /* the path of unix:// does not exist */
    FAILURE_SOCKET_DENIED,   /* this user may not write to it */
    FAILURE_CLOSED,          /* by the server, or reset */
    FAILURE_TLS_BROKEN,      /* the same with TLS, or an error in its protocol */
    FAILURE_NOT_TLS,         /* rediss://, but the server does not use TLS */
    FAILURE_OLD_TLS,         /* this host allows no version of TLS that the server offers */
    FAILURE_NOT_A_SENTINEL,  /* the command SENTINEL is unknown */
    FAILURE_UNKNOWN_PRIMARY, /* the sentinel does not monitor the name in the URL */

    /* Special cases of FAILURE_BUSY */
    FAILURE_LOADING,          /* the server is loading its data */
    FAILURE_SCRIPT_RUNNING,   /* BUSY */
    FAILURE_TOO_MANY_CLIENTS, /* maxclients */
    FAILURE_CLUSTER_DOWN,     /* CLUSTERDOWN */
    FAILURE_BEHIND_PROXY, /* a proxy has no reply of its server, which may have run the command */
    FAILURE_PRIMARY_DOWN, /* MASTERDOWN: a replica without its primary */

    /* Special cases of FAILURE_WRITES_REFUSED */
    FAILURE_MEMORY_FULL, /* OOM */
    FAILURE_CANNOT_SAVE, /* MISCONF */
    FAILURE_NO_REPLICAS, /* NOREPLICAS */

    /* Special cases of FAILURE_NO_MAJORITY */
    FAILURE_ROUND_CUT_SHORT, /* only in a round that the deadline has ended */

    /* Special cases of FAILURE_UNTRUSTED */
    FAILURE_WRONG_NAME,         /* the server's certificate is for another name */
    FAILURE_OLD_CERTIFICATE,    /* the server's certificate has expired */
    FAILURE_UNKNOWN_AUTHORITY,  /* it is not trusted for any other reason */
    FAILURE_CLIENT_CERTIFICATE, /* the server refuses ours, or requires one */
    FAILURE_TLS_VERSION,        /* the server refuses our versions of TLS */

    /* Special cases of FAILURE_DENIED */
    FAILURE_NO_PERMISSION,     /* for a command, key or channel; the login has worked */
    FAILURE_NO_PASSWORD,       /* NOAUTH */
    FAILURE_WRONG_PASSWORD,    /* or a wrong user */
    FAILURE_NEEDLESS_PASSWORD, /* the default user has none */
    FAILURE_NEEDLESS_USER,     /* the server only has a password */
    FAILURE_PROTECTED_MODE,    /* DENIED */
    FAILURE_SENTINEL_LOGIN,    /* any refusal by a sentinel */

    /* Special cases of FAILURE_BAD_DATABASE */
    FAILURE_ONLY_DATABASE_0, /* this cluster has no other */

    /* Special cases of FAILURE_NONSENSE */
    FAILURE_NOT_REDIS,    /* another protocol */
    FAILURE_NEEDS_TLS,    /* redis://, but the server uses TLS */
    FAILURE_NOT_ATOMIC,   /* the server runs other commands during a script */
    FAILURE_SCRIPT_CHECK, /* Alibaba's proxy refuses the script */

    /* Special cases of FAILURE_OS */
    FAILURE_NO_TLS_MODULE, /* it cannot be loaded */

    FAILURE_COUNT
};

/* The advice if a remedy would change the server, which other programs may use too. */
#define ADVICE_OWN_SERVER "give redislock a dedicated server (docs/setup.md)"

#define ADVICE_TLS_VERSION                                                                         \
    "MinProtocol in openssl.cnf and the server's tls-protocols must allow a common version, TLS "  \
    "1.2 or later"

struct failure_info {
    bool is_temporary; /* it may pass by itself, so try again */
    enum exit_status status;
    const char *advice; /* for the end of a message; NULL: none */
};

const struct failure_info *failure_info(enum failure failure);

/* Returns true if `failure` is `kind`, or a special case of it. */
bool failure_is(enum failure failure, enum failure kind);

#endif
