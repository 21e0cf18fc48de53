/*
 * Prints the results of --doctor. Every warning and every failure includes advice. Other programs
 * may use the server, so the advice is never to change its settings or to stop their work.
 */
#include "admin/doctor/report.h"

#include <stdio.h>

#include "command/report.h"

/* "": the reason already contains the advice. */
/* NOLINTBEGIN(bugprone-suspicious-missing-comma): each row has a designator */
static const char *const advice_table[FAILURE_COUNT] = {
    [FAILURE_UNREACHABLE] = "check that the servers are running, and that --url is correct",
    [FAILURE_NO_ADDRESS] = "check this name and the DNS settings of this host",
    [FAILURE_NO_CONNECTION] = "check that the server is running, and that --url is an address on "
                              "which it listens",
    [FAILURE_NO_SOCKET] = "compare the path in --url with unixsocket in the server's configuration",
    [FAILURE_SOCKET_DENIED] = "use the server's TCP port, or " ADVICE_OWN_SERVER,
    [FAILURE_CLOSED] =
        "check whether this port requires TLS (rediss://), and read the server's log",
    [FAILURE_LATE] = "check that the server is running, that DNS works, that no firewall blocks "
                     "it, and that --url is correct (rediss:// only if this port uses TLS)",
    [FAILURE_NOT_REDIS] = "check host and port in --url, because this is not a Redis server",
    [FAILURE_BEHIND_PROXY] = "check the server behind this proxy",
    [FAILURE_OS] = "check the limits of this host for memory and open files",

    [FAILURE_NEEDS_TLS] = "",
    [FAILURE_NOT_TLS] = "use redis://, or the server's TLS port",
    [FAILURE_OLD_TLS] = "",
    [FAILURE_TLS_VERSION] = ADVICE_TLS_VERSION,
    [FAILURE_UNTRUSTED] = "check --cacert, --cert, --key and --sni",
    [FAILURE_WRONG_NAME] = "use a name from the certificate in --url or --sni",
    [FAILURE_OLD_CERTIFICATE] = "renew the server's certificate",
    [FAILURE_UNKNOWN_AUTHORITY] = "specify the certificate of its authority with --cacert",
    [FAILURE_CLIENT_CERTIFICATE] = "check whether the server requires a client certificate "
                                   "(--cert, --key); its log contains the reason",
    [FAILURE_TLS_BROKEN] = "check whether the server requires a client certificate (--cert, "
                           "--key), or has too many connections (maxclients); its log may "
                           "show more",
    [FAILURE_NO_TLS_MODULE] =
        "install redislock-tls.so of the same version in the directory of the program",

    [FAILURE_DENIED] = "check --user, --password-file and the server's ACL",
    [FAILURE_LOGIN_EXPIRED] = "",
    [FAILURE_NO_PASSWORD] = "use --password-file, and --user for an ACL user",
    [FAILURE_WRONG_PASSWORD] =
        "check --user and --password-file, and that ACL LIST shows this user as \"on\"",
    [FAILURE_NEEDLESS_PASSWORD] = "remove the password, or specify its ACL user with --user",
    [FAILURE_NEEDLESS_USER] = "remove --user, because this server only has a password",
    [FAILURE_NO_PERMISSION] = "give redislock a user of its own with the permissions listed in "
                              "redislock-admin(8), for keys and channels that begin with --prefix",
    [FAILURE_PROTECTED_MODE] = ADVICE_OWN_SERVER,
    [FAILURE_SENTINEL_LOGIN] = "check --sentinel-user and --sentinel-password-file",

    [FAILURE_BUSY] = "wait a moment, and run --doctor again",
    [FAILURE_LOADING] = "wait until the server has loaded its data",
    [FAILURE_SCRIPT_RUNNING] =
        "wait for the script that is running on the server, or " ADVICE_OWN_SERVER,
    [FAILURE_TOO_MANY_CLIENTS] = "check which programs use the connections, or " ADVICE_OWN_SERVER,
    [FAILURE_CANNOT_SAVE] = "free space on the server's disk; the server's log contains the reason",
    [FAILURE_MEMORY_FULL] = ADVICE_OWN_SERVER,
    [FAILURE_BAD_DATABASE] = "use an existing database in --url; most servers have 0 to 15",
    [FAILURE_NOT_A_LOCK] =
        "use a --prefix that no other program uses, such as lock:cron:, on all hosts",
    [FAILURE_NOT_ATOMIC] = "use Redis or Valkey",
    [FAILURE_SCRIPT_CHECK] =
        "give redislock a dedicated instance, and set script_check_enable to 0 there",

    [FAILURE_READONLY] = "use the primary in --url",
    [FAILURE_PRIMARY_DOWN] = "use the primary in --url",
    [FAILURE_NO_REPLICAS] = "start the missing replicas, or " ADVICE_OWN_SERVER,
    [FAILURE_FEW_REPLICAS] = "start the missing replicas, or reduce --wait-replicas",
    [FAILURE_NOT_A_SENTINEL] = "use the addresses of the sentinels in --url, not those of the "
                               "servers (default port of sentinels: 26379)",
    [FAILURE_UNKNOWN_PRIMARY] = "use the name that SENTINEL MASTERS returns in --url",
    [FAILURE_IS_CLUSTER] = "use redis+cluster:// in --url",
    [FAILURE_CLUSTER_DOWN] = "check the cluster with redis-cli --cluster check",
    [FAILURE_REDIRECTED] = "check the cluster with redis-cli --cluster check",
    [FAILURE_ONLY_DATABASE_0] =
        "remove the database from --url, because this cluster has only database 0",
    [FAILURE_NO_MAJORITY] = "repair the servers that have failed",
    [FAILURE_ROUND_CUT_SHORT] = "repair the servers that have failed",
    [FAILURE_SAME_SERVER] = "list each server only once in --url",
};
/* NOLINTEND(bugprone-suspicious-missing-comma) */

static const char *advice_for(enum failure failure)
{
    const char *advice = advice_table[failure];
    return advice != NULL ? advice
                          : "read the server's log, and check that it is Redis 6.0 or later";
}

void doctor_printv(const char *verdict, const char *format, va_list arguments)
{
    char storage[1024];
    char visible_storage[4 * sizeof(storage)];
    struct text line = TEXT_OVER(storage);
    struct text visible = TEXT_OVER(visible_storage);
    text_addv(&line, format, arguments);
    text_add_visible(&visible, line.at);
    (void)printf("%-8s  %s\n", verdict, visible.at);
}

void doctor_print(const char *verdict, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    doctor_printv(verdict, format, arguments);
    va_end(arguments);
}

void doctor_fail(struct doctor *doctor, int status, const char *format, ...)
{
    if (doctor->status == STATUS_OK)
        doctor->status = status;
    va_list arguments;
    va_start(arguments, format);
    doctor_printv("failure", format, arguments);
    va_end(arguments);
}

void doctor_fail_request(struct doctor *doctor, enum failure failure, const char *why)
{
    const char *advice = advice_for(failure);
    doctor_fail(doctor, report_failure_status(doctor->config, failure), "%s%s%s", why,
                advice[0] != '\0' ? "; " : "", advice);
}

struct deadline doctor_deadline(const struct doctor *doctor)
{
    return (struct deadline){clock_boot_ms() + doctor->config->connect_timeout_ms, -1};
}
