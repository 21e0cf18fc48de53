/* The exit status and the advice for each failure. */
#include "base/failure.h"

#include <stddef.h>

static const char no_server[] = "no working Redis";

static const struct failure_info table[FAILURE_COUNT] = {
    [NO_FAILURE] = {false, STATUS_BUG, "this is not a failure"},
    [FAILURE_INTERRUPTED] = {false, STATUS_BUG, "this is not a failure"},
    [FAILURE_UNREACHABLE] = {true, STATUS_UNAVAILABLE, no_server},
    [FAILURE_LATE] = {true, STATUS_UNAVAILABLE, no_server},
    [FAILURE_BUSY] = {true, STATUS_UNAVAILABLE, no_server},
    [FAILURE_READONLY] = {true, STATUS_UNAVAILABLE, no_server},
    [FAILURE_WRITES_REFUSED] = {true, STATUS_UNAVAILABLE, no_server},
    [FAILURE_REDIRECTED] = {true, STATUS_UNAVAILABLE, no_server},
    [FAILURE_NO_SCRIPT] = {true, STATUS_UNAVAILABLE, no_server},
    [FAILURE_NO_MAJORITY] = {true, STATUS_UNAVAILABLE, no_server},
    [FAILURE_FEW_REPLICAS] = {false, STATUS_UNAVAILABLE, NULL},
    [FAILURE_UNTRUSTED] = {false, STATUS_DENIED, "check --cacert, --cert, --key and --sni"},
    [FAILURE_TLS_VERSION] = {false, STATUS_DENIED, ADVICE_TLS_VERSION},
    [FAILURE_DENIED] = {false, STATUS_DENIED, "check --user, --password-file and the server's ACL"},
    [FAILURE_NO_PASSWORD] = {false, STATUS_DENIED,
                             "use --password-file, and --user for an ACL user"},
    [FAILURE_PROTECTED_MODE] = {false, STATUS_DENIED, ADVICE_OWN_SERVER},
    [FAILURE_SENTINEL_LOGIN] = {false, STATUS_DENIED,
                                "check --sentinel-user and --sentinel-password-file"},
    [FAILURE_LOGIN_EXPIRED] = {false, STATUS_DENIED, NULL}, /* its reason ends with the advice */
    /* 78; 64 if the URL was given on the command line */
    [FAILURE_BAD_DATABASE] = {false, STATUS_CONFIG, "check the database in the URL"},
    [FAILURE_IS_CLUSTER] = {false, STATUS_CONFIG, "use redis+cluster:// in the URL"},
    [FAILURE_SAME_SERVER] = {false, STATUS_CONFIG, "a quorum needs independent servers"},
    [FAILURE_NOT_A_LOCK] = {false, STATUS_NONSENSE, "it belongs to something else"},
    [FAILURE_NONSENSE] = {false, STATUS_NONSENSE,
                          "check that --url is the address of a Redis server"},
    [FAILURE_OS] = {false, STATUS_OS, NULL},
};

/* A special case without a row above uses that of its general failure. */
static const enum failure general[FAILURE_COUNT] = {
    [FAILURE_NO_ADDRESS] = FAILURE_UNREACHABLE,
    [FAILURE_NO_CONNECTION] = FAILURE_UNREACHABLE,
    [FAILURE_NO_SOCKET] = FAILURE_UNREACHABLE,
    [FAILURE_SOCKET_DENIED] = FAILURE_UNREACHABLE,
    [FAILURE_CLOSED] = FAILURE_UNREACHABLE,
    [FAILURE_TLS_BROKEN] = FAILURE_UNREACHABLE,
    [FAILURE_NOT_TLS] = FAILURE_UNREACHABLE,
    [FAILURE_OLD_TLS] = FAILURE_UNREACHABLE,
    [FAILURE_NOT_A_SENTINEL] = FAILURE_UNREACHABLE,
    [FAILURE_UNKNOWN_PRIMARY] = FAILURE_UNREACHABLE,
    [FAILURE_LOADING] = FAILURE_BUSY,
    [FAILURE_SCRIPT_RUNNING] = FAILURE_BUSY,
    [FAILURE_TOO_MANY_CLIENTS] = FAILURE_BUSY,
    [FAILURE_CLUSTER_DOWN] = FAILURE_BUSY,
    [FAILURE_BEHIND_PROXY] = FAILURE_BUSY,
    [FAILURE_PRIMARY_DOWN] = FAILURE_BUSY,
    [FAILURE_MEMORY_FULL] = FAILURE_WRITES_REFUSED,
    [FAILURE_CANNOT_SAVE] = FAILURE_WRITES_REFUSED,
    [FAILURE_NO_REPLICAS] = FAILURE_WRITES_REFUSED,
    [FAILURE_ROUND_CUT_SHORT] = FAILURE_NO_MAJORITY,
    [FAILURE_WRONG_NAME] = FAILURE_UNTRUSTED,
    [FAILURE_OLD_CERTIFICATE] = FAILURE_UNTRUSTED,
    [FAILURE_UNKNOWN_AUTHORITY] = FAILURE_UNTRUSTED,
    [FAILURE_CLIENT_CERTIFICATE] = FAILURE_UNTRUSTED,
    [FAILURE_TLS_VERSION] = FAILURE_UNTRUSTED,
    [FAILURE_NO_PERMISSION] = FAILURE_DENIED,
    [FAILURE_NO_PASSWORD] = FAILURE_DENIED,
    [FAILURE_WRONG_PASSWORD] = FAILURE_DENIED,
    [FAILURE_NEEDLESS_PASSWORD] = FAILURE_DENIED,
    [FAILURE_NEEDLESS_USER] = FAILURE_DENIED,
    [FAILURE_PROTECTED_MODE] = FAILURE_DENIED,
    [FAILURE_SENTINEL_LOGIN] = FAILURE_DENIED,
    [FAILURE_ONLY_DATABASE_0] = FAILURE_BAD_DATABASE,
    [FAILURE_NOT_REDIS] = FAILURE_NONSENSE,
    [FAILURE_NEEDS_TLS] = FAILURE_NONSENSE,
    [FAILURE_NOT_ATOMIC] = FAILURE_NONSENSE,
    [FAILURE_SCRIPT_CHECK] = FAILURE_NONSENSE,
    [FAILURE_NO_TLS_MODULE] = FAILURE_OS,
};

const struct failure_info *failure_info(enum failure failure)
{
    bool has_row = table[failure].status != STATUS_OK;
    return &table[has_row ? failure : general[failure]];
}

bool failure_is(enum failure failure, enum failure kind)
{
    return failure == kind || (kind != NO_FAILURE && general[failure] == kind);
}
