/*
 * Input that does not mean what it looks like: a warning or an error names the cause.
 */
#include <stdlib.h>
#include <string.h>

#include "check.h"
#include "config_fixture.h"
#include "job/child.h"

#define SERVER    "REDISLOCK_URL=cache\n"
#define NO_SERVER "no server is configured"

static void warns(const char *const *arguments, const char *const *environment, const char *file,
                  const char *part)
{
    load(arguments, environment, file);
    refused(STATUS_OK, part);
}

static void is_silent(const char *const *arguments, const char *const *environment,
                      const char *file)
{
    takes(arguments, environment, file);
    CHECK_STRING(loaded.message, "", "no warning for '%s %s'", arguments[0], arguments[1]);
}

static void test_names(void)
{
    static const char *const names[][2] = {{"job\r", "carriage return"},
                                           {" job", "blank at its start"},
                                           {"job\t", "blank at its end"},
                                           {"\u201cjob\u201d", "typographic quote"},
                                           {"my\u2013job", "typographic dash"},
                                           {"job\u00a0--", "typographic space"},
                                           {"\u2014once", "for an option, type - or --"}};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        warns(WORDS(names[i][0], "true"), NO_WORDS, "", names[i][1]);
        CHECK_STRING(loaded.config.name, names[i][0], "the name is not changed");
        warns(WORDS("--pause", "1h", names[i][0]), NO_WORDS, "", names[i][1]);
        warns(WORDS("--status", "job", names[i][0]), NO_WORDS, "", names[i][1]);
    }
    warns(WORDS(RUN), NO_WORDS, "REDISLOCK_PREFIX=\u201clock:\u201d", "typographic quote");
    CHECK_STRING(loaded.config.prefix, "\u201clock:\u201d", "the prefix is not changed");
    warns(WORDS(RUN), WORDS("REDISLOCK_PREFIX='lock:'"), "", "begins with a quote");
    warns(WORDS(RUN), WORDS("REDISLOCK_PREFIX=\"lock:\""), "", "begins with a quote");
    CHECK_STRING(loaded.config.prefix, "\"lock:\"", "the prefix keeps its quotes");
    is_silent(WORDS(RUN), NO_WORDS, "REDISLOCK_PREFIX=\"lock:o'clock:\"");
    is_silent(WORDS("nightly report", "echo", "\u2013"), NO_WORDS, "REDISLOCK_PREFIX=");
    is_silent(WORDS("voil\u00e0-\u30c7\u30fc\u30bf", "true"), NO_WORDS, "");
}

static void test_forgotten_name(void)
{
    static const char missing[] = "NAME seems to be missing";
    warns(WORDS("--", "/bin/sh", "job"), NO_WORDS, "", missing);
    CHECK_STRING(loaded.config.name, "/bin/sh", "the program remains the name");
    warns(WORDS("-q", "--", "bash", "-c", "job"), NO_WORDS, "", missing);
    warns(WORDS("--", "python3.11", "./job.py"), NO_WORDS, "", missing);
    warns(WORDS("--", "/bin/cat", "job"), NO_WORDS, "", missing);
    warns(WORDS("/bin/sh", "job"), NO_WORDS, "", missing);
    is_silent(WORDS("--", "/bin/sh", "--", "job"), NO_WORDS, "");
    is_silent(WORDS("--", "sync", "./sync.sh"), NO_WORDS, "");
    is_silent(WORDS("--", "shop", "job"), NO_WORDS, "");
    is_silent(WORDS("--", "/tmp", "job"), NO_WORDS, "");
    is_silent(WORDS("--", "/bin/cat", "/bin/cat"), NO_WORDS, "");
    is_silent(WORDS("/var/lock/php", "job"), NO_WORDS, "");
    is_silent(WORDS("-c", "job", "--", "php"), NO_WORDS, "");
}

static void test_servers(void)
{
    warns(WORDS("--once=6h", RUN), NO_WORDS, "", NO_SERVER);
    warns(WORDS(RUN), WORDS("REDISLOCK_ULR=h"), "", NO_SERVER);
    CHECK_CONTAINS(loaded.message, "did you mean 'REDISLOCK_URL'?", "the variable is named");
    warns(WORDS(RUN), WORDS("redislock_url=h"), "", NO_SERVER);
    is_silent(WORDS("--once=6h", RUN), WORDS("REDISLOCK_ULR=h"), SERVER);
    is_silent(WORDS("--once=6h", RUN), WORDS("REDIS_URL=redis://h"), "");
    is_silent(WORDS("--once=6h", "-u127.0.0.1", RUN), NO_WORDS, "");
    is_silent(WORDS(RUN), WORDS("REDISLOCK_TOKEN=a"), "");

    warns(WORDS(RUN), NO_WORDS, "REDISLOCK_URL=old\n\n" SERVER,
          "conf:3: REDISLOCK_URL replaces the different URL in line 1");
    CHECK_STRING(loaded.config.servers[0].host, "cache", "the last line applies");
    is_silent(WORDS("-uh", RUN), NO_WORDS, "REDISLOCK_URL=old\n" SERVER);
    is_silent(WORDS(RUN), NO_WORDS, "REDISLOCK_URL=redis://:pw@h\nREDISLOCK_URL='redis://:pw@h'");
}

static void test_lost_tls(void)
{
    static const char warning[] = "without TLS; remove the blanks in a cluster's URL, or give each";
    warns(WORDS("-u", "rediss+cluster://a, hunter2, c", RUN), NO_WORDS, "", warning);
    CHECK(strstr(loaded.message, "hunter2") == NULL, "the host is not repeated");
    CHECK(loaded.config.server_count == 3 && !loaded.config.servers[1].tls, "the list stays");
    warns(WORDS("-q", RUN), WORDS("REDISLOCK_URL=rediss://a b rediss://c d e"), "", warning);
    warns(WORDS("-urediss://a", "-ub", "-uc", "--list"), NO_WORDS, "", warning);
    warns(WORDS(RUN), NO_WORDS, "REDISLOCK_URL=a valkeys://b c", warning);
    is_silent(WORDS("-u", "rediss+cluster://a,b,c", RUN), NO_WORDS, "");
    is_silent(WORDS("-u", "rediss://a redis://b c", RUN), NO_WORDS, "");
    is_silent(WORDS("-u", "a b rediss://c", RUN), NO_WORDS, "");
    is_silent(WORDS("-uh", RUN), NO_WORDS, "REDISLOCK_URL=rediss://a b c");
    load(WORDS(RUN), NO_WORDS, "REDISLOCK_URL=rediss://a b c\n" SERVER);
    CHECK(strstr(loaded.message, "TLS") == NULL, "a line that was replaced does not count");
}

/* job/child.c and cli/warnings.c each have a list of these variables. */
static void test_variables_of_job(void)
{
    char *const none[] = {NULL};
    struct child_environment job = child_environment_make(none, "job", "lock:job", 1, 1);
    CHECK(job.entries != NULL && job.entries[0] != NULL, "a job gets variables");
    for (char **variable = job.entries; variable != NULL && *variable != NULL; variable++)
        is_silent(WORDS(RUN), WORDS(*variable), "");
    free(job.entries);
}

static void test_ignored_options(void)
{
    warns(WORDS("--acquire", "--min-hold=1m", "job"), NO_WORDS, "", "use --release --min-hold");
    is_silent(WORDS("--acquire", "job"), NO_WORDS, "REDISLOCK_MIN_HOLD=1m");
    warns(WORDS(RUN), WORDS("REDISLOCK_ATTEMPTS=1"), SERVER, "use --attempts instead");
    warns(WORDS("--attach", "-q", "--wait-descendants", "job"), NO_WORDS, "",
          "remove this call, and run the script with 'redislock --wait-descendants'");
    is_silent(WORDS("--attach", "job"), WORDS("REDISLOCK_WAIT_DESCENDANTS=1"), SERVER);
    is_silent(WORDS("--attach", "job"), NO_WORDS, "REDISLOCK_WAIT_DESCENDANTS=1");
    is_silent(WORDS("--wait-descendants", RUN), NO_WORDS, "");
}

static void test_causes(void)
{
    refuses(WORDS("\u2014doctor"), NO_WORDS, "", STATUS_USAGE, "typographic dash");
    refuses(WORDS("\u2013q", "-w1", RUN), NO_WORDS, "", STATUS_USAGE, "typographic dash");
    refuses(WORDS("--unlock", "job", "\u2013force"), NO_WORDS, "", STATUS_USAGE,
            "typographic dash");
    refuses(WORDS("-\u2013once=1", RUN), NO_WORDS, "", STATUS_USAGE, "typographic dash");
    refuses(WORDS("--min\u2011hold=1", RUN), NO_WORDS, "", STATUS_USAGE, "typographic dash");
    refuses(WORDS("--once\u00a06h", RUN), NO_WORDS, "", STATUS_USAGE, "typographic space");
    refuses(WORDS(RUN), NO_WORDS, "REDISLOCK_TTL=\u201c1m\u201d", STATUS_CONFIG,
            "typographic quote");
    refuses(WORDS(RUN), NO_WORDS, "\u00a0REDISLOCK_TTL=1m", STATUS_CONFIG, "typographic space");
    refuses(WORDS("-no", RUN), NO_WORDS, "", STATUS_USAGE, "'-o' is an option of flock(1)");
    refuses(WORDS("-F", RUN), NO_WORDS, "", STATUS_USAGE, "must keep running to renew");
    refuses(WORDS("--close", RUN), NO_WORDS, "", STATUS_USAGE, "never inherits the lock");
    write_bytes(in_folder("wide"), "\xff\xfe#\0\n\0", 6);
    refuses(WORDS("--config", in_folder("wide"), RUN), NO_WORDS, "", STATUS_CONFIG, "UTF-16");
}

int main(void)
{
    fixture_begin();
    test_names();
    test_forgotten_name();
    test_servers();
    test_lost_tls();
    test_variables_of_job();
    test_ignored_options();
    test_causes();
    fixture_end();
    return check_done();
}
