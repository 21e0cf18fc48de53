/*
 * Checks a server's reply to INFO for --doctor. Services and other products leave out fields, so a
 * missing field does not prove anything.
 */
#include "admin/doctor/info.h"

#include <string.h>

#include "admin/doctor/report.h"

#define MEMORY_WARN_SHARE 90 /* % of maxmemory */

/* Copies the value of a field in the reply to INFO. Returns false if it is missing. */
static bool info_field(const struct reply *info, const char *field, char *value, size_t size)
{
    size_t length = strlen(field);
    if (info == NULL || info->kind != REPLY_STRING)
        return false;
    for (const char *line = info->bytes; line != NULL; line = strchr(line, '\n')) {
        line += *line == '\n';
        if (strncmp(line, field, length) != 0 || line[length] != ':')
            continue;
        struct text out = text_over(value, size);
        text_add_bytes(&out, line + length + 1, strcspn(line + length + 1, "\r\n"));
        return out.length > 0;
    }
    return false;
}

int64_t doctor_info_number(const struct reply *info, const char *field)
{
    char value[64];
    return info_field(info, field, value, sizeof(value))
               ? text_parse_number(value, strlen(value), INT64_MAX)
               : -1;
}

static bool reports_error(const struct reply *info, const char *field)
{
    char value[8];
    return info_field(info, field, value, sizeof(value)) && strcmp(value, "err") == 0;
}

int64_t doctor_info_calls(const struct reply *statistics, const char *field)
{
    if (statistics == NULL || statistics->kind != REPLY_STRING ||
        strstr(statistics->bytes, "cmdstat_") == NULL)
        return -1;
    char value[64] = ""; /* the statistics only contain the commands that were called */
    (void)info_field(statistics, field, value, sizeof(value));
    const char *calls = text_after(value, "calls=");
    int64_t count =
        calls != NULL ? text_parse_number(calls, strcspn(calls, ","), INT64_MAX / 2) : 0;
    return count > 0 ? count : 0;
}

/* Reads lines such as "db2:keys=15,expires=0". Some products also list empty databases. */
bool doctor_info_has_other_database(const struct reply *info, int database)
{
    if (info == NULL || info->kind != REPLY_STRING)
        return false;
    for (const char *at = strstr(info->bytes, "\ndb"); at != NULL; at = strstr(at, "\ndb")) {
        at += strlen("\ndb");
        size_t digits = strspn(at, "0123456789");
        const char *keys = text_after(at + digits, ":keys=");
        if (keys != NULL && keys[0] != '0' && text_parse_number(at, digits, INT32_MAX) != database)
            return true;
    }
    return false;
}

static void warn_missing(const char *subject, const char *field)
{
    doctor_warn("cannot check %s, because INFO does not contain %s: see the settings of the server "
                "or service",
                subject, field);
}

static void check_redis_version(const char *product, char *version)
{
    int64_t major = text_parse_number(version, strcspn(version, "."), INT32_MAX);
    secret_hide(version, strlen(version));
    if (major < 0)
        warn_missing("the version", "a valid redis_version");
    else if (major < 6)
        doctor_warn(
            "%s %s is too old, because redislock needs version 6.0 or later: " ADVICE_OWN_SERVER,
            product, version);
    else
        doctor_ok("%s %s", product, version);
}

/* Other products report their own version and that of the Redis whose commands they support. */
static void examine_version(const struct reply *info)
{
    static const struct {
        const char *field;
        const char *product;
    } products[] = {
        {"valkey_version", "Valkey"},       {"redict_version", "Redict"},
        {"dragonfly_version", "Dragonfly"}, {"kvrocks_version", "Kvrocks"},
        {"garnet_version", "Garnet"},
    };
    char redis_version[64];
    char version[64];
    if (!info_field(info, "redis_version", redis_version, sizeof(redis_version))) {
        warn_missing("the version", "redis_version");
        return;
    }
    for (size_t i = 0; i < sizeof(products) / sizeof(products[0]); i++) {
        if (!info_field(info, products[i].field, version, sizeof(version)))
            continue;
        const char *number = version + strcspn(version, "0123456789"); /* "df-v1.30.0" */
        secret_hide(version, strlen(version));
        secret_hide(redis_version, strlen(redis_version));
        doctor_ok("%s %s, compatible with Redis %s", products[i].product, number, redis_version);
        return;
    }
    bool is_keydb = info_field(info, "mvcc_depth", version, sizeof(version));
    check_redis_version(is_keydb ? "KeyDB" : "Redis", redis_version);
}

static void examine_memory(const struct reply *info)
{
    char policy[64];
    int64_t most = doctor_info_number(info, "maxmemory");
    int64_t used = doctor_info_number(info, "used_memory");
    if (!info_field(info, "maxmemory_policy", policy, sizeof(policy))) {
        warn_missing("whether locks can be evicted", "maxmemory_policy");
        return;
    }
    bool evicts = strcmp(policy, "noeviction") != 0;
    secret_hide(policy, strlen(policy));
    if (most == 0)
        doctor_ok("memory is not limited, so locks are not evicted");
    else if (evicts)
        doctor_warn("maxmemory-policy %s can delete locks, pauses and the records of "
                    "--once: " ADVICE_OWN_SERVER,
                    policy);
    else if (most < 0 || used < 0)
        warn_missing("the free memory", most < 0 ? "maxmemory" : "used_memory");
    else if (used > most / 100 * MEMORY_WARN_SHARE)
        doctor_warn("more than %d %% of the memory is used, and no lock can be acquired when it "
                    "is full: " ADVICE_OWN_SERVER,
                    MEMORY_WARN_SHARE);
    else
        doctor_ok("maxmemory-policy is noeviction, so locks are not evicted");
}

static void examine_persistence(const struct reply *info)
{
    int64_t aof = doctor_info_number(info, "aof_enabled");
    bool rewrite_failed = reports_error(info, "aof_last_bgrewrite_status");
    /* Many servers replay transactions as the default user (redis#14541, valkey#3983). */
    bool has_refused = doctor_info_number(info, "unexpected_error_replies") > 0;
    if (has_refused)
        doctor_warn("the server has refused commands from its append-only file or a primary, so it "
                    "may have lost data: read its log, or " ADVICE_OWN_SERVER);
    if (reports_error(info, "rdb_last_bgsave_status"))
        doctor_warn("the last background save failed, so the server may refuse writes (MISCONF): "
                    "free space on its disk, and read its log");
    if (aof < 0)
        warn_missing("whether locks survive a restart", "aof_enabled");
    else if (aof != 1)
        doctor_warn("a restart of the server can delete locks, pauses and the records of "
                    "--once: " ADVICE_OWN_SERVER);
    else if (reports_error(info, "aof_last_write_status") ||
             (rewrite_failed && doctor_info_number(info, "aof_current_size") == 0))
        doctor_warn(
            "the append-only file could not be written, so a restart can delete the keys of "
            "all programs: free space on the server's disk, and read its log");
    else if (rewrite_failed) /* aof_current_size can be above 0 although there is no file */
        doctor_warn("the last rewrite of the append-only file has failed: read the server's log");
    else if (!has_refused)
        doctor_ok(
            "locks survive a restart (append-only file) if the default user has all permissions");
}

/* A failover turns one replica into the primary, so --wait-replicas needs one to spare. */
static void examine_replicas(const struct config *config, const struct reply *info)
{
    static const char risk[] = "a failover can lose a lock that has not been replicated yet";
    long long count = doctor_info_number(info, "connected_slaves");
    if (doctor_info_number(info, "master_port") >= 0)
        return; /* the server is a replica itself */
    if (count < 0)
        warn_missing("the replicas", "connected_slaves");
    else if (count == 0)
        doctor_ok("no replicas, so a failover cannot lose a lock");
    else if (config->server_count > 1)
        doctor_warn("%lld replica(s): %s; use servers without automatic failover in a quorum",
                    count, risk);
    else if (config->wait_replicas >= count)
        doctor_warn("%lld replica(s): after a failover, too few remain, and jobs exit with 69; "
                    "reduce --wait-replicas to %lld",
                    count, count - 1);
    else if (config->wait_replicas > 0)
        doctor_ok("%lld replicas, of which %d must receive a lock before its job starts", count,
                  config->wait_replicas);
    else if (count == 1)
        doctor_warn("1 replica(s): %s; use a quorum if jobs must not overlap then", risk);
    else
        doctor_warn("%lld replica(s): %s; use --wait-replicas 1 to reduce this risk", count, risk);
}

void doctor_info_examine(const struct config *config, const struct reply *info)
{
    if (info == NULL) {
        doctor_warn("cannot check version, memory, persistence, replicas and flushes, because INFO "
                    "is refused: allow +info");
        return;
    }
    examine_version(info);
    examine_memory(info);
    examine_persistence(info);
    examine_replicas(config, info);
}
