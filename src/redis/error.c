/*
 * Classifies the error replies of servers. Servers only report errors as text. The first word is
 * often a code, but not always, and it changes between versions.
 */
#include "redis/error.h"

#include <stdbool.h>
#include <string.h>

struct row {
    const char *code;
    enum failure failure;
    bool anywhere; /* also inside a longer text; only for words that no other text has */
};

/*
 * First match wins. `anywhere` rows find what Redis 6.2 wraps ("ERR Error running script …:
 * @user_script: 7: -READONLY You can't write …") and what ACLs say inside scripts.
 */
static const struct row table[] = {
    /* These come first, because they name the user, who may be called READONLY. */
    {"NOPERM User ", FAILURE_NO_PERMISSION, true},               /* also after EXECABORT */
    {"ERR ACL failure in script", FAILURE_NO_PERMISSION, false}, /* 7.2 */
    {"NOSCRIPT", FAILURE_NO_SCRIPT, false},
    {"MOVED ", FAILURE_REDIRECTED, false},
    {"ASK ", FAILURE_REDIRECTED, false},
    {"NOTALOCK", FAILURE_NOT_A_LOCK, true}, /* our own scripts, naming the type */
    {"WRONGTYPE", FAILURE_NOT_A_LOCK, true},
    {"LOADING", FAILURE_LOADING, true},
    {"BUSY ", FAILURE_SCRIPT_RUNNING, false},
    {"TRYAGAIN", FAILURE_BUSY, true},
    {"CLUSTERDOWN", FAILURE_CLUSTER_DOWN, true},
    {"while the cluster is down", FAILURE_CLUSTER_DOWN, true}, /* these three inside a script */
    {"a slot not served", FAILURE_CLUSTER_DOWN, true},
    {"during rehashing of the slot", FAILURE_BUSY, true},
    {"ERR Cluster is not yet configured", FAILURE_CLUSTER_DOWN, false}, /* Dragonfly */
    {"MASTERDOWN", FAILURE_PRIMARY_DOWN, true},
    {"ERR max number of clients", FAILURE_TOO_MANY_CLIENTS, false},
    {"READONLY", FAILURE_READONLY, true},
    {"UNBLOCKED", FAILURE_READONLY, false}, /* during WAIT, the server became a replica */
    {"ERR WAIT cannot be used with replica", FAILURE_READONLY, false},
    {"non local key", FAILURE_READONLY, true},
    {"OOM ", FAILURE_MEMORY_FULL, false},
    {"OOM command not allowed", FAILURE_MEMORY_FULL, true},
    {"MISCONF", FAILURE_CANNOT_SAVE, true},
    {"NOREPLICAS", FAILURE_NO_REPLICAS, true},
    {"NOAUTH", FAILURE_NO_PASSWORD, true},
    {"WRONGPASS", FAILURE_WRONG_PASSWORD, false},
    {"NOPERM", FAILURE_NO_PERMISSION, true},
    {"NOPUBSUB", FAILURE_DENIED, true}, /* our own scripts: the server lacks the command */
    {"DENIED", FAILURE_PROTECTED_MODE, false},
    {"can't run this command", FAILURE_NO_PERMISSION, true}, /* 7.0, inside a script */
    {"can't access at least one of the keys", FAILURE_NO_PERMISSION, true},
    {"ERR Protocol error: unauthenticated", FAILURE_NO_PASSWORD, false}, /* a long command */
    {"NOTATOMIC", FAILURE_NOT_ATOMIC, true},
    {"bad lua script", FAILURE_SCRIPT_CHECK, true},
    /* ElastiCache, Memorystore, Upstash */
    {"ERR service is not available", FAILURE_BUSY, false},
    {"ERR IAM Authentication service is not available", FAILURE_BUSY, false},
    {"ERR Exceeded limit of IAM Authentication requests", FAILURE_BUSY, false},
    {"ERR (ERR_IAM_EXHAUSTED)", FAILURE_BUSY, false},
    {"ERR (ERR_IAM_OTHER)", FAILURE_BUSY, false},
    {"ERR max concurrent connections", FAILURE_TOO_MANY_CLIENTS, false},
    /* Envoy; and twemproxy, which sends the texts of strerror(3) */
    {"no upstream host", FAILURE_BEHIND_PROXY, true},
    {"upstream failure", FAILURE_BEHIND_PROXY, true},
    {"ERR Connection ", FAILURE_BEHIND_PROXY, false},
    {"ERR Operation timed out", FAILURE_BEHIND_PROXY, false},
    {"ERR Broken pipe", FAILURE_BEHIND_PROXY, false},
    {"ERR No route to host", FAILURE_BEHIND_PROXY, false},
    {"ERR No such file or directory", FAILURE_BEHIND_PROXY, false},
    {"ERR Host is ", FAILURE_BEHIND_PROXY, false},
    {"ERR Network ", FAILURE_BEHIND_PROXY, false},
    {NULL, NO_FAILURE, false},
};

static const struct row login_table[] = {
    {"without any password configured", FAILURE_NEEDLESS_PASSWORD, true},
    {"no password is set", FAILURE_NEEDLESS_PASSWORD, true},
    {"wrong number of arguments", FAILURE_NEEDLESS_USER, true},
    {"SELECT is not allowed", FAILURE_ONLY_DATABASE_0, true},
    {NULL, NO_FAILURE, false},
};

size_t error_length_without_arguments(const char *reply, size_t length)
{
    static const char arguments[] = ", with args beginning";
    const char *end = memmem(reply, length, arguments, strlen(arguments));
    return end != NULL ? (size_t)(end - reply) : length;
}

static enum failure look_up(const struct row *row, const char *reply, size_t length,
                            enum failure otherwise)
{
    length = error_length_without_arguments(reply, length); /* a lock may be called LOADING */
    for (; row->code != NULL; row++) {
        const char *found = memmem(reply, length, row->code, strlen(row->code));
        if (found != NULL && (found == reply || row->anywhere))
            return row->failure;
    }
    return otherwise;
}

enum failure failure_of_reply(const char *reply, size_t length)
{
    return look_up(table, reply, length, FAILURE_NONSENSE);
}

enum failure failure_of_login(const char *reply, size_t length, enum failure otherwise)
{
    return look_up(login_table, reply, length, otherwise);
}
