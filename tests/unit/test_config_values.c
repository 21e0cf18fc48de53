/*
 * The valid and invalid values of each option, the messages for invalid ones, and passwords on the
 * command line.
 */
#include "cli/config.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "check.h"
#include "cli/value.h"
#include "config_fixture.h"

/* Checks that a value is refused from all three sources, with a message that names the source. */
static void refused_everywhere(const char *option, const char *variable, const char *value,
                               const char *why)
{
    char line[512];
    char part[600];
    snprintf(part, sizeof part, "job: --%s: '%s' %s\n", option, value, why);
    snprintf(line, sizeof line, "--%s=%s", option, value);
    refuses(WORDS(line, RUN), NO_WORDS, "", STATUS_USAGE, part);

    snprintf(part, sizeof part, "job: %s: '%s' %s\n", variable, value, why);
    snprintf(line, sizeof line, "%s=%s", variable, value);
    refuses(WORDS(RUN), WORDS(line), "", STATUS_CONFIG, part);

    snprintf(part, sizeof part, "redislock: job: %s:3: %s: '%s' %s\n", in_folder("conf"), variable,
             value, why);
    snprintf(line, sizeof line, "# first\n\n%s=\"%s\"\n", variable, value);
    refuses(WORDS(RUN), NO_WORDS, line, STATUS_CONFIG, part);
}

static void test_durations(void)
{
    static const char no_duration[] = "is not a duration such as 90s, 5min or 1h30m";
    static const char too_short[] = "is too short; it must be longer than 0";
    refused_everywhere("ttl", "REDISLOCK_TTL", "5 x", no_duration);
    refused_everywhere("ttl", "REDISLOCK_TTL", "", no_duration);
    refused_everywhere("ttl", "REDISLOCK_TTL", "inf", no_duration);
    refused_everywhere("ttl", "REDISLOCK_TTL", "0", too_short);
    refused_everywhere("ttl", "REDISLOCK_TTL", "0.0", too_short);
    refused_everywhere("ttl", "REDISLOCK_TTL", "9223372036854775808", "is longer than 3650d");
    refused_everywhere("wait", "REDISLOCK_WAIT", "ever", no_duration);
    refused_everywhere("wait", "REDISLOCK_WAIT", "infinite", no_duration);
    refused_everywhere("kill-after", "REDISLOCK_KILL_AFTER", "0ms", too_short);
    refused_everywhere("connect-timeout", "REDISLOCK_CONNECT_TIMEOUT", "0", too_short);
    refused_everywhere("quiet-for", "REDISLOCK_QUIET_FOR", "0", too_short);
    refused_everywhere("min-hold", "REDISLOCK_MIN_HOLD", "-1", no_duration);
    refused_everywhere("jitter", "REDISLOCK_JITTER", "1e3", no_duration);
    refused_everywhere("max-runtime", "REDISLOCK_MAX_RUNTIME", "x", no_duration);

    CHECK_INT(takes(WORDS("-t1ms", "-k1ms", RUN), NO_WORDS, "")->ttl_ms, 1, "the shortest TTL");
    const struct config *c =
        takes(WORDS("--min-hold=0", "--jitter=0", "--max-runtime=0", RUN), NO_WORDS, "");
    CHECK(c->min_hold_ms == 0 && c->jitter_ms == 0 && c->max_runtime_ms == 0,
          "--min-hold, --jitter and --max-runtime can be 0");
}

static void test_numbers(void)
{
    static const char *const bad[] = {"256", "-1",   "+1",  "0x10", "7.0", "",
                                      " 7",  "7\\,", "1e1", "1x",   "x",   "99999999999999999999"};

    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        char line[64];
        snprintf(line, sizeof line, "-E%s", bad[i]);
        if (bad[i][0] == '\0')
            load(WORDS("-E", "", RUN), NO_WORDS, "");
        else
            load(WORDS(line, RUN), NO_WORDS, "");
        refused(STATUS_USAGE, "is not a number from 0 to 255\n");
    }
    refused_everywhere("conflict-exit-code", "REDISLOCK_CONFLICT_EXIT_CODE", "300",
                       "is not a number from 0 to 255");
    CHECK_INT(takes(WORDS("-E255", RUN), NO_WORDS, "")->conflict_status, 255, "-E 255");
    CHECK_INT(takes(WORDS("-E007", RUN), NO_WORDS, "")->conflict_status, 7, "-E 007");
}

static void test_choices(void)
{
    refused_everywhere("on-lost", "REDISLOCK_ON_LOST", "stop", "is not one of kill|warn");
    refused_everywhere("on-lost", "REDISLOCK_ON_LOST", "kill|warn", "is not one of kill|warn");
    refused_everywhere("on-lost", "REDISLOCK_ON_LOST", "kil", "is not one of kill|warn");
    refused_everywhere("on-lost", "REDISLOCK_ON_LOST", "stop", "is not one of kill|warn");
    refused_everywhere("on-lost", "REDISLOCK_ON_LOST", "", "is not one of kill|warn");
    refused_everywhere("on-error", "REDISLOCK_ON_ERROR", "fails", "is not one of fail|skip|run");
    refused_everywhere("on-error", "REDISLOCK_ON_ERROR", "no", "is not one of fail|skip|run");
    refused_everywhere("on-error", "REDISLOCK_ON_ERROR", "", "is not one of fail|skip|run");
    CHECK_INT(takes(WORDS("--on-error=skip", RUN), NO_WORDS, "")->on_error, ON_ERROR_SKIP, "skip");
    CHECK_INT(takes(WORDS("--on-error=fail", RUN), NO_WORDS, "")->on_error, ON_ERROR_FAIL, "fail");

    refused_everywhere("log-format", "REDISLOCK_LOG_FORMAT", "xml", "is not one of text|json");
    refuses(WORDS("--log-format=json", "-t0", RUN), NO_WORDS, "", STATUS_USAGE,
            "\"message\":\"--ttl: '0' ");
    refuses(WORDS(RUN), WORDS("REDISLOCK_LOG_FORMAT=json", "REDISLOCK_TTL=0"), "", STATUS_CONFIG,
            "\"message\":\"REDISLOCK_TTL: '0' ");
}

static void test_signals(void)
{
    refused_everywhere("signal", "REDISLOCK_SIGNAL", "NOPE",
                       "is not a signal such as TERM, SIGINT or 15");
    refused_everywhere("signal", "REDISLOCK_SIGNAL", "0",
                       "is not a signal such as TERM, SIGINT or 15");
    refused_everywhere("signal", "REDISLOCK_SIGNAL", "STOP",
                       "is a signal that does not end a command");
    CHECK_INT(takes(WORDS("--signal=KILL", RUN), NO_WORDS, "")->stop_signal, SIGKILL,
              "--signal accepts KILL");
}

static void test_descriptors(void)
{
    int ends[2];
    char writable[16];
    char readable[16];
    if (!CHECK(pipe(ends) == 0, "a pipe is created"))
        return;
    snprintf(readable, sizeof readable, "%d", ends[0]);
    snprintf(writable, sizeof writable, "%d", ends[1]);

    CHECK_INT(takes(WORDS("--status-fd", writable, RUN), NO_WORDS, "")->status_fd, ends[1],
              "--status-fd accepts an open descriptor");
    CHECK(fcntl(ends[1], F_GETFD) & FD_CLOEXEC,
          "the command does not inherit the descriptor of --status-fd");
    CHECK_INT(takes(WORDS("--status-fd", "1", RUN), NO_WORDS, "")->status_fd, 1,
              "--status-fd accepts stdout");
    CHECK_INT(fcntl(1, F_GETFD) & FD_CLOEXEC, 0, "the command inherits stdout");

    refused_everywhere("status-fd", "REDISLOCK_STATUS_FD", readable,
                       "is a file descriptor that is not open for writing");
    close(ends[0]);
    close(ends[1]);
    refused_everywhere("status-fd", "REDISLOCK_STATUS_FD", "987", "is not an open file descriptor");
    refused_everywhere("status-fd", "REDISLOCK_STATUS_FD", "99999999999",
                       "is not the number of a file descriptor");
    refused_everywhere("status-fd", "REDISLOCK_STATUS_FD", "-1",
                       "is not the number of a file descriptor");
    refused_everywhere("status-fd", "REDISLOCK_STATUS_FD", "stderr",
                       "is not the number of a file descriptor");
    refused_everywhere("status-fd", "REDISLOCK_STATUS_FD", "",
                       "is not the number of a file descriptor");
}

static void test_prefixes(void)
{
    static const char no_prefix[] = "contains a brace, a blank or a control character";
    char longest[130];
    refused_everywhere("prefix", "REDISLOCK_PREFIX", "{a}", no_prefix);
    refused_everywhere("prefix", "REDISLOCK_PREFIX", "a}", no_prefix);
    refused_everywhere("prefix", "REDISLOCK_PREFIX", "a{b", no_prefix);
    refused_everywhere("prefix", "REDISLOCK_PREFIX", "a b", no_prefix);
    refuses(WORDS("--prefix=a\n", RUN), NO_WORDS, "", STATUS_USAGE, no_prefix);
    refuses(WORDS("--prefix=a\x7f", RUN), NO_WORDS, "", STATUS_USAGE, no_prefix);
    CHECK_STRING(takes(WORDS("--prefix=", RUN), NO_WORDS, "")->prefix, "",
                 "the prefix can be empty");
    CHECK_STRING(takes(WORDS(RUN), WORDS("REDISLOCK_PREFIX="), "")->prefix, "",
                 "the prefix in the environment can be empty");

    memset(longest, 'p', sizeof longest);
    longest[129] = '\0';
    refuses(WORDS("--prefix", longest, RUN), NO_WORDS, "", STATUS_USAGE,
            "is longer than 128 bytes");
    longest[128] = '\0';
    CHECK_STRING(takes(WORDS("--prefix", longest, RUN), NO_WORDS, "")->prefix, longest,
                 "the prefix can have 128 bytes");
}

static void test_users(void)
{
    refused_everywhere("user", "REDISLOCK_USER", "", "is not a name of 1 to 255 bytes");
    refuses(WORDS("--user", "cron:hunter2", RUN), NO_WORDS, "", STATUS_USAGE,
            "job: --user: the user contains a colon; use --password-file for the password");
    CHECK(strstr(loaded.message, "hunter2") == NULL,
          "a message does not repeat a possible password");
    CHECK_STRING(takes(WORDS("--user", "cron", "-u", "redis://u@h", RUN), NO_WORDS, "")->user,
                 "cron", "--user is stored separately from the user in the URL");
    CHECK_STRING(loaded.config.servers[0].user, "u", "the user in the URL is kept");
}

static void test_urls(void)
{
    refuses(WORDS("-u", "redis://h:0", RUN), NO_WORDS, "", STATUS_USAGE,
            "--url: 'redis://h:***' has port 0; ports are 1 to 65535");
    refused_everywhere("url", "REDISLOCK_URL", "", "does not contain a server");
    refused_everywhere("url", "REDISLOCK_URL", "http://h",
                       "does not begin with redis://, rediss:// or unix://");
    refuses(WORDS(RUN), WORDS("REDIS_URL=h/x"), "", STATUS_CONFIG,
            "job: REDIS_URL: 'h/x' does not begin with");
    static const char *const several[] = {"redis://a,redis://b",
                                          "redis://a redis://b",
                                          "redis://a\tredis://b",
                                          "redis://a, unix:///b",
                                          "a,b",
                                          "a:1 [::1]:2",
                                          "a,redis://b",
                                          "redis://a b"};
    static const char *const twice[] = {"redis://a redis://a:6379", "redis://a, redis://a:6379/0",
                                        "redis://a/1 redis://a/2", "unix:///a,unix:///b,unix:///a"};
    for (size_t i = 0; i < sizeof several / sizeof several[0]; i++)
        CHECK_INT(takes(WORDS("-u", several[i], RUN), NO_WORDS, "")->server_count, 2,
                  "'%s' names two servers", several[i]);
    CHECK_INT(takes(WORDS(RUN), WORDS("REDISLOCK_URL=redis://a redis://b"), "")->server_count, 2,
              "REDISLOCK_URL can name two servers");
    const struct config *c = takes(WORDS("-u", "redis://a", "-u", "redis://b", RUN),
                                   WORDS("REDISLOCK_URL=redis://c"), "");
    CHECK_INT(c->server_count, 2, "several -u name several servers and override REDISLOCK_URL");
    CHECK_STRING(c->servers[1].host, "b", "several -u keep their order");
    c = takes(WORDS("-u", "redis+sentinel://a,b:1,c/m,redis://d", RUN), NO_WORDS, "");
    CHECK_INT(c->server_count, 2, "a comma between the hosts of an address does not end it");
    CHECK_INT(c->servers[0].place_count, 3, "an address can have three hosts");
    c = takes(WORDS("-u", "a,b:1,[::1]:2", RUN), NO_WORDS, "");
    CHECK(c->server_count == 3 && c->servers[1].port == 1 && c->servers[2].port == 2,
          "HOST:PORT can be used in a list");
    refuses(WORDS("-u", "a,b:x", RUN), NO_WORDS, "", STATUS_USAGE, "--url: 'b:***' has a port");
    for (size_t i = 0; i < sizeof twice / sizeof twice[0]; i++)
        refuses(WORDS("-u", twice[i], RUN), NO_WORDS, "", STATUS_USAGE,
                "--url contains a server twice");
    refuses(WORDS(RUN), WORDS("REDISLOCK_URL=redis://a redis://a"), "", STATUS_CONFIG,
            "--url contains a server twice");
}

/* Hosting platforms set REDIS_URL with parameters for other clients. */
static void test_redis_url(void)
{
    static const char *const accepted[] = {
        "redis://:pw@h:1/2?protocol=3&family=0",   "redis://:pw@h:1/0?db=2",
        "redis://:pw@h:1?ssl_cert_reqs=none&db=2", "valkey://:pw@h:1/2",
        "rediss://:pw@h:1/2?ssl_cert_reqs=none",   "valkeys://:pw@h:1/2?skip_verify=true"};
    char variable[128];
    for (size_t i = 0; i < sizeof accepted / sizeof accepted[0]; i++) {
        (void)snprintf(variable, sizeof variable, "REDIS_URL=%s", accepted[i]);
        const struct url *url = takes(WORDS(RUN), WORDS(variable), "")->servers;
        CHECK(strcmp(url->host, "h") == 0 && url->port == 1 && url->db == 2, "%s", variable);
        CHECK_STRING(url->password.bytes, "pw", "REDIS_URL: password");
        CHECK_INT(url->tls, i >= 4, "REDIS_URL: TLS");
        CHECK(!takes(WORDS(RUN), WORDS(variable), "")->tls.insecure, "REDIS_URL: verification");
    }
    refuses(WORDS(RUN), WORDS("REDIS_URL=redis://h?ssl=true"), "", STATUS_CONFIG,
            "'redis://h?***' has a parameter that asks for TLS; use rediss:// instead");
    refuses(WORDS(RUN), WORDS("REDIS_URL=redis://h?db=x"), "", STATUS_CONFIG, "has a database");
    refuses(WORDS(RUN), WORDS("REDIS_URL=redis://:12?34@h"), "", STATUS_CONFIG,
            "'redis://***@h' has a password with /, ? or #");
    refuses(WORDS("-u", "redis://h?protocol=3", RUN), NO_WORDS, "", STATUS_USAGE, "has a ? or #");
}

static void test_tls_parameters(void)
{
    static const char *const on[] = {"ssl=1",   "ssl=yes", "ssl=on",      "ssl=required",
                                     "tls=Yes", "tls=ON",  "tls=required"};
    static const char *const off[] = {"ssl=false", "ssl=0", "ssl=no",    "tls=off",
                                      "tls=none",  "ssl=",  "tls=other", "other=yes"};
    char variable[128];
    for (size_t i = 0; i < sizeof on / sizeof on[0]; i++) {
        (void)snprintf(variable, sizeof variable, "REDIS_URL=redis://h?db=1&%s", on[i]);
        refuses(WORDS(RUN), WORDS(variable), "", STATUS_CONFIG, "asks for TLS");
        (void)snprintf(variable, sizeof variable, "REDIS_URL=rediss://h?%s", on[i]);
        CHECK(takes(WORDS(RUN), WORDS(variable), "")->servers->tls, "%s", variable);
    }
    for (size_t i = 0; i < sizeof off / sizeof off[0]; i++) {
        (void)snprintf(variable, sizeof variable, "REDIS_URL=redis://h?%s", off[i]);
        CHECK(!takes(WORDS(RUN), WORDS(variable), "")->servers->tls, "%s", variable);
    }
}

static void test_line_ends(void)
{
    static const char *const lists[] = {"redis://h:1\n", "redis://h:1\r\n", "redis://h:1\r",
                                        "h:1\n\n",       "redis://h:1,\n",  "redis://h:1 \n"};
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        const struct config *c = takes(WORDS("-u", lists[i], RUN), NO_WORDS, "");
        CHECK(c->server_count == 1 && c->servers[0].port == 1, "line end %zu is ignored", i);
    }
    CHECK_INT(takes(WORDS(RUN), WORDS("REDISLOCK_URL=a b\n"), "")->server_count, 2,
              "a quorum in REDISLOCK_URL may end with a line end");
    refuses(WORDS(RUN), WORDS("REDIS_URL=redis://h?ssl=true\n"), "", STATUS_CONFIG, "asks for TLS");
    refuses(WORDS("-u", "\n", RUN), NO_WORDS, "", STATUS_USAGE, "does not contain a server");
    refuses(WORDS(RUN), WORDS("REDISLOCK_URL=redis://h:1\nhunter2\n"), "", STATUS_CONFIG,
            "'redis://h:***' contains a blank or a control character");
}

static void test_connection_strings(void)
{
    static const char *const values[] = {"cache:6380,password=hunter2=,ssl=True",
                                         "cache,password=a/hunter2",
                                         "cache,password=a:b@hunter2",
                                         "cache:6380;password=a/hunter2",
                                         "hunter2=",
                                         "[fe80::1%cache=hunter2]",
                                         "rediss://cache:6380,password=a#hunter2",
                                         "valkey://u@cache;password=hunter2",
                                         "redis+sentinel://cache,password=hunter2/m",
                                         "redis+cluster://cache,password=hunter2",
                                         "redis-cli -h cache -a hunter2",
                                         "-ahunter2"};
    static const char found[] = ": expected a server, but found an option";
    char line[128];
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        refuses(WORDS("-u", values[i], RUN), NO_WORDS, "", STATUS_USAGE, found);
        (void)snprintf(line, sizeof line, "REDIS_URL=%s", values[i]);
        refuses(WORDS(RUN), WORDS(line), "", STATUS_CONFIG, found);
        (void)snprintf(line, sizeof line, "REDISLOCK_URL=%s", values[i]);
        refuses(WORDS(RUN), NO_WORDS, line, STATUS_CONFIG, found);
        CHECK(strstr(loaded.message, "hunter2") == NULL && strstr(loaded.message, "cache") == NULL,
              "no part of %s is shown", values[i]);
    }
    /* these are mistakes in a URL whose password contains = */
    refuses(WORDS("-u", "u:pw=@h", RUN), NO_WORDS, "", STATUS_USAGE, "does not begin with");
    refuses(WORDS("-u", "redis://:pw=", RUN), NO_WORDS, "", STATUS_USAGE, "has no host");
    refuses(WORDS("-u", "redis://u:p=/w@h", RUN), NO_WORDS, "", STATUS_USAGE, "password with /");
}

static void test_hidden_quotes(void)
{
    static const char *const variables[] = {
        "REDISLOCK_URL=\"redis://:hunter2@h:1\"", "REDISLOCK_URL='h,password=hunter2'",
        "REDIS_URL=\u201credis://:hunter2@h:1\u201d", "REDISLOCK_PASSWORD_FILE=\"hunter2\""};
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        refuses(WORDS(RUN), WORDS(variables[i]), "", STATUS_CONFIG,
                "the value begins with a quote");
        CHECK(strstr(loaded.message, "hunter2") == NULL, "%s stays hidden", variables[i]);
    }
    refuses(WORDS("-u", "redis://:a'b@h:0", RUN), NO_WORDS, "", STATUS_USAGE, "1 to 65535\n");
}

static void test_secrets_out_of_sight(void)
{
    const struct config *c = takes(WORDS("-u", "redis://u:hunter2@h/1", RUN), NO_WORDS, "");
    CHECK_STRING(c->servers[0].password.bytes, "hunter2", "a password on the command line is used");
    CHECK_STRING(loaded.words[2], "redis://u:*******@h/1",
                 "a password on the command line is removed from the process list");
    CHECK_CONTAINS(loaded.message, "--url: other users could see the password",
                   "a password on the command line causes a warning");
    CHECK_CONTAINS(loaded.message, "REDISLOCK_URL or --password-file",
                   "the warning names other options");
    CHECK(strstr(loaded.message, "hunter2") == NULL, "the warning does not contain the password");

    takes(WORDS("-nuredis://:hunter2@h", RUN), NO_WORDS, "");
    CHECK_STRING(loaded.words[1], "-nuredis://:*******@h",
                 "a password after combined short options is removed");
    takes(WORDS("--url=redis://:hunter2@h", RUN), NO_WORDS, "");
    CHECK_STRING(loaded.words[1], "--url=redis://:*******@h", "a password after --url= is removed");

    takes(WORDS("-u", "redis://u@h", RUN), NO_WORDS, "");
    CHECK_STRING(loaded.words[2], "redis://u@h", "a user without a password is not removed");
    CHECK_STRING(loaded.message, "", "a user without a password causes no warning");
    takes(WORDS(RUN), WORDS("REDISLOCK_URL=redis://:hunter2@h"), "");
    CHECK_STRING(loaded.message, "", "a password in the environment causes no warning");
    takes(WORDS(RUN), NO_WORDS, "REDISLOCK_URL=redis://:hunter2@h\n");
    CHECK_STRING(loaded.message, "", "a password in the file causes no warning");
    CHECK_STRING(loaded.config.servers[0].password.bytes, "hunter2",
                 "a password in the file is used");

    refuses(WORDS("-u", "redis://u:hunter2@h/x", RUN), NO_WORDS, "", STATUS_USAGE,
            "--url: 'redis://***@h/x' has a database");
    CHECK(strstr(loaded.message, "hunter2") == NULL,
          "a message for an invalid address does not contain the password");
    refuses(WORDS("-u", "redis://:hunter2", RUN), NO_WORDS, "", STATUS_USAGE, "'redis://***' has");
    c = takes(WORDS("-u", "redis://:hunter2,@h", RUN), NO_WORDS, "");
    CHECK_STRING(c->servers[0].password.bytes, "hunter2,", "a password can contain a comma");
    CHECK(strstr(loaded.message, "hunter2") == NULL,
          "the message does not contain a password with a comma");
}

int main(void)
{
    fixture_begin();
    test_durations();
    test_numbers();
    test_choices();
    test_signals();
    test_descriptors();
    test_prefixes();
    test_users();
    test_urls();
    test_redis_url();
    test_tls_parameters();
    test_line_ends();
    test_connection_strings();
    test_hidden_quotes();
    test_secrets_out_of_sight();
    fixture_end();
    return check_done();
}
