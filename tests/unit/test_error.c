/*
 * The classes of error replies. Redis 7.0.15 has sent these replies, except for LOADING, BUSY,
 * the errors of a cluster, "max number of clients" and those of other versions, which are
 * taken from the documentation or the source.
 */
#include "redis/error.h"

#include "check.h"

#define SCRIPT " script: 2e02ce62774582d1ed79ce8ef7e555302cb5f25a, on @user_script:1."

static const struct {
    const char *reply;
    enum failure error;
} replies[] = {
    {"NOSCRIPT No matching script. Please use EVAL.", FAILURE_NO_SCRIPT},
    {"MOVED 3999 127.0.0.1:6381", FAILURE_REDIRECTED},
    {"ASK 3999 127.0.0.1:6381", FAILURE_REDIRECTED},

    {"LOADING Redis is loading the dataset in memory", FAILURE_LOADING},
    {"BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
     FAILURE_SCRIPT_RUNNING},
    {"TRYAGAIN Multiple keys request during rehashing of slot", FAILURE_BUSY},
    {"CLUSTERDOWN The cluster is down", FAILURE_CLUSTER_DOWN},
    {"ERR Cluster is not yet configured", FAILURE_CLUSTER_DOWN},
    {"ERR Script attempted to execute a write command while the cluster is down and "
     "readonly" SCRIPT,
     FAILURE_CLUSTER_DOWN},
    {"ERR Script attempted to execute a command while the cluster is down" SCRIPT,
     FAILURE_CLUSTER_DOWN},
    {"ERR Script attempted to access a non local key in a cluster node" SCRIPT, FAILURE_READONLY},
    {"ERR Script attempted to access a slot not served" SCRIPT, FAILURE_CLUSTER_DOWN},
    {"ERR Unable to execute command 'exists' in script because undeclared keys were accessed "
     "during rehashing of the slot" SCRIPT,
     FAILURE_BUSY},
    {"ERR Script attempted to access keys that do not hash to the same slot", FAILURE_NONSENSE},
    {"MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
     FAILURE_PRIMARY_DOWN},
    {"ERR max number of clients reached", FAILURE_TOO_MANY_CLIENTS},

    {"READONLY You can't write against a read only replica.", FAILURE_READONLY},
    {"READONLY You can't write against a read only replica." SCRIPT, FAILURE_READONLY},
    /* Redis 6.2 prefixes errors from scripts */
    {"ERR Error running script (call to f_2e02ce62774582d1ed79ce8ef7e555302cb5f25a): "
     "@user_script:1: -READONLY You can't write against a read only replica. ",
     FAILURE_READONLY},

    {"OOM command not allowed when used memory > 'maxmemory'.", FAILURE_MEMORY_FULL},
    {"OOM command not allowed when used memory > 'maxmemory'." SCRIPT, FAILURE_MEMORY_FULL},
    {"NOREPLICAS Not enough good replicas to write.", FAILURE_NO_REPLICAS},
    {"NOREPLICAS Not enough good replicas to write." SCRIPT, FAILURE_NO_REPLICAS},

    {"NOAUTH Authentication required.", FAILURE_NO_PASSWORD},
    {"WRONGPASS invalid username-password pair or user is disabled.", FAILURE_WRONG_PASSWORD},
    {"NOPERM this user has no permissions to run the 'set' command", FAILURE_NO_PERMISSION},
    {"NOPERM this user has no permissions to access one of the keys used as arguments",
     FAILURE_NO_PERMISSION},
    /* Redis 8.8 and Valkey 9.1 name the user */
    {"NOPERM User READONLY has no permissions to run the 'evalsha' command", FAILURE_NO_PERMISSION},
    {"EXECABORT Transaction discarded because of: NOPERM User LOADING has no permissions to run "
     "the 'exec' command",
     FAILURE_NO_PERMISSION},
    {"ERR ACL failure in script: User WRONGTYPE has no permissions to run the 'set' command" SCRIPT,
     FAILURE_NO_PERMISSION},
    {"ERR The user executing the script can't run this command or subcommand" SCRIPT,
     FAILURE_NO_PERMISSION},
    {"ERR The user executing the script can't access at least one of the keys mentioned in the "
     "command arguments" SCRIPT,
     FAILURE_NO_PERMISSION},
    {"ERR Protocol error: unauthenticated multibulk length", FAILURE_NO_PASSWORD},

    {"WRONGTYPE Operation against a key holding the wrong kind of value", FAILURE_NOT_A_LOCK},
    {"WRONGTYPE Operation against a key holding the wrong kind of value" SCRIPT,
     FAILURE_NOT_A_LOCK},
    {"NOTALOCK the key holds a list", FAILURE_NOT_A_LOCK}, /* from redislock's scripts */

    {"", FAILURE_NONSENSE},
    {"ERR", FAILURE_NONSENSE},
    {"ERR unknown command 'EVALSHA', with args beginning with: ", FAILURE_NONSENSE},
    /* The arguments contain the name of the lock. */
    {"ERR unknown command 'SUBSCRIBE', with args beginning with: 'lock:{lock:DATA_LOADING}:' ",
     FAILURE_NONSENSE},
    {"ERR unknown command `EVAL`, with args beginning with: `lock:NOAUTH`, ", FAILURE_NONSENSE},
    {"MOVED", FAILURE_NONSENSE},
    /* The code must be at the start of the reply. */
    {"ERR somebody is BUSY here", FAILURE_NONSENSE},
    {"ERR not ASK 3999 127.0.0.1:6381", FAILURE_NONSENSE},
};

int main(void)
{
    for (size_t i = 0; i < sizeof(replies) / sizeof(replies[0]); i++)
        CHECK_INT(failure_of_reply(replies[i].reply, strlen(replies[i].reply)), replies[i].error,
                  "\"%s\"", replies[i].reply);
    CHECK_INT(failure_of_reply("READONLY", 4), FAILURE_NONSENSE,
              "bytes after the length are not read");
    CHECK_INT(failure_of_reply("a\0READONLY", 10), FAILURE_READONLY, "a NUL does not end a reply");
    for (int i = FAILURE_UNREACHABLE; i < FAILURE_COUNT; i++)
        CHECK(failure_info((enum failure)i)->status != STATUS_BUG, "failure %d has a status", i);
    return check_done();
}
