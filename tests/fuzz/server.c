/*
 * Fuzz target: replies of a malicious server to all commands of redislock.
 *
 * The first byte selects the command line. The rest is what the server sends, and `~` separates the data for each
 * connection. The target contains the whole program, from the configuration to its output. Only
 * connecting and the system's clocks, poll and random numbers are replaced at link time, so that no run waits and
 * each run can be repeated.
 *
 * redislock must always end with a documented status, and print only visible text.
 */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>

#include "admin/admin.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/secret.h"
#include "cli/config.h"
#include "command/command.h"
#include "fuzz.h"
#include "redis/connection.h"

#define BEGIN_MS  INT64_C(1000000000)
#define WALL_MS   INT64_C(1795917600000)
#define WORDS_MAX 16
#define TOKEN     "00112233445566778899aabbccddeeff00112233"
#define VALUE     "redislock1:" TOKEN ":7:held:1795917600000:60000:web-2:0badcafe:4711:deploy:report.sh"
#define PLACE                                                                                      \
    "redislock1:" TOKEN ":7:slot2:1795917600000:60000:web-2:0badcafe:4711:deploy:report.sh"

static const char *const questions[][WORDS_MAX] = {
    {"--acquire", "job"},
    {"--acquire", "-w", "20s", "job"},
    {"--acquire", "-s", "-w", "20s", "job"},
    {"--acquire", "-S", "3", "job"},
    {"--acquire", "--wait-replicas", "1", "job"},
    {"--acquire", "--log-format", "json", "-v", "--user", "me", "-u", "redis://:hush@h/3", "job"},
    {"--acquire", "-u", "redis+cluster://a,b", "-w", "1s", "job"},
    {"--acquire", "-u", "redis+sentinel://a,b/master", "job"},
    {"--extend", "job", VALUE},
    {"--extend", "job", PLACE},
    {"--release", "-v", "job", VALUE},
    {"--release", "--min-hold", "1h", "job", PLACE},
    {"--check", "job", VALUE},
    {"--status", "job", "other"},
    {"--status", "--json", "job"},
    {"--list"},
    {"--list", "--json"},
    {"--unlock", "--force", "job"},
    {"--doctor"},
    {"--doctor", "-u", "redis+cluster://a,b"},
    {"--pause", "1h", "job"},
    {"--resume", "job"},
    {"--list", "--metrics"},
    {"--reset", "job"},
    {"--forget", "job"},
};

#define QUESTIONS (sizeof(questions) / sizeof(questions[0]))

/* --- Replaced functions --- */

static struct {
    const uint8_t *bytes; /* the rest of the data */
    size_t left;
    bool ended;
    int peer; /* the server's socket; -1: not connected */
    int64_t now_ms;
} world;

enum failure __wrap_connection_open(struct connection *connection, const struct url *url,
                                    const struct tls_settings *tls, const struct deadline *deadline,
                                    struct text *why);
int __wrap_clock_gettime(clockid_t clock, struct timespec *now);
int __wrap_poll(struct pollfd *waits, nfds_t count, int timeout_ms);
int __real_poll(struct pollfd *waits, nfds_t count, int timeout_ms);
void __wrap_randombytes_buf(void *bytes, size_t length);
uint32_t __wrap_randombytes_uniform(uint32_t bound);
void __wrap_signals_end_process(int signal);

static void hang_up(void)
{
    if (world.peer >= 0)
        close(world.peer);
    world.peer = -1;
}

enum failure __wrap_connection_open(struct connection *connection, const struct url *url,
                                    const struct tls_settings *tls, const struct deadline *deadline,
                                    struct text *why)
{
    int ends[2];
    const uint8_t *cut = world.left > 0 ? memchr(world.bytes, '~', world.left) : NULL;
    size_t length = cut != NULL ? (size_t)(cut - world.bytes) : world.left;
    (void)url;
    (void)tls;
    (void)deadline;
    hang_up();
    *connection = CONNECTION_CLOSED;
    if (world.ended) {
        text_add(why, "Connection refused");
        return FAILURE_UNREACHABLE;
    }
    REQUIRE(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) == 0);
    REQUIRE(length == 0 || write(ends[1], world.bytes, length) == (ssize_t)length);
    REQUIRE(shutdown(ends[1], SHUT_WR) == 0);
    world.ended = cut == NULL;
    world.bytes += length + (cut != NULL);
    world.left -= length + (cut != NULL);
    world.peer = ends[1];
    connection->fd = ends[0];
    return NO_FAILURE;
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *now)
{
    int64_t ms = clock == CLOCK_REALTIME ? WALL_MS + world.now_ms - BEGIN_MS : world.now_ms;
    *now = (struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
    return 0;
}

/* Data that has not arrived yet will never arrive, so a timeout passes immediately. */
int __wrap_poll(struct pollfd *waits, nfds_t count, int timeout_ms)
{
    int ready = __real_poll(waits, count, 0);
    if (ready == 0) {
        REQUIRE(timeout_ms >= 0);
        world.now_ms += timeout_ms;
    }
    return ready;
}

/* Every token is TOKEN. */
void __wrap_randombytes_buf(void *bytes, size_t length)
{
    for (size_t i = 0; i < length; i++)
        ((uint8_t *)bytes)[i] = (uint8_t)(i % 16 * 0x11);
}

uint32_t __wrap_randombytes_uniform(uint32_t bound)
{
    return bound / 2;
}

/* The timer of libFuzzer may end a run, but not the process. */
void __wrap_signals_end_process(int signal)
{
    (void)signal;
}

/* --- A run --- */

/* Reads each configuration only once, because the target `config` tests that. */
static const struct config *config_of(size_t question)
{
    static struct config configs[QUESTIONS];
    static bool read[QUESTIONS];
    static char no_file[] = "REDISLOCK_CONFIG=/dev/null";
    static char url[] = "REDISLOCK_URL=redis://h";
    static char program[] = "redislock";
    static char *argv[QUESTIONS][WORDS_MAX + 2];
    static char *environment[] = {no_file, url, NULL};
    int argc = 0;
    if (read[question])
        return &configs[question];
    argv[question][argc++] = program;
    for (size_t i = 0; i < WORDS_MAX && questions[question][i] != NULL; i++)
        argv[question][argc++] = strdup(questions[question][i]);
    REQUIRE(config_load(&configs[question], argc, argv[question], environment) == STATUS_OK);
    read[question] = true;
    return &configs[question];
}

static int ask(size_t question)
{
    static int (*const commands[])(const struct config *) = {
        [MODE_ACQUIRE] = command_acquire, [MODE_EXTEND] = command_extend,
        [MODE_RELEASE] = command_release, [MODE_CHECK] = command_check,
        [MODE_STATUS] = command_status,   [MODE_LIST] = command_list,
        [MODE_UNLOCK] = command_unlock,   [MODE_DOCTOR] = command_doctor,
        [MODE_PAUSE] = command_pause,     [MODE_RESUME] = command_resume,
        [MODE_RESET] = command_reset,     [MODE_FORGET] = command_forget,
    };
    const struct config *config = config_of(question);
    log_setup(&(struct log_settings){config->name, config->log_format, config->verbose, -1});
    return commands[config->mode](config);
}

static bool is_of_contract(int status)
{
    static const int all[] = {STATUS_OK,       STATUS_UNAVAILABLE, STATUS_HELD,
                              STATUS_NONSENSE, STATUS_DENIED,      STATUS_CONFIG,
                              STATUS_LOST,     STATUS_OS,          STATUS_USAGE};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        if (status == all[i])
            return true;
    return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct fuzz_capture out = {.fd = STDOUT_FILENO, .file = -1};
    static struct fuzz_capture err = {.fd = STDERR_FILENO, .file = -1};
    static int first_free = -1;
    sigset_t mask;
    size_t lines;
    if (size == 0)
        return 0;
    world.bytes = data + 1;
    world.left = size - 1;
    world.ended = false;
    world.peer = -1;
    world.now_ms = BEGIN_MS;
    REQUIRE(sigprocmask(SIG_SETMASK, NULL, &mask) == 0);
    fuzz_capture_begin(&out);
    fuzz_capture_begin(&err);
    if (first_free < 0)
        first_free = dup(STDIN_FILENO);
    int status = ask(data[0] % QUESTIONS);
    (void)fflush(stdout);
    fuzz_capture_end(&err);
    fuzz_capture_end(&out);
    hang_up();
    /* the process does not close everything at its end, such as its signalfd */
    REQUIRE(syscall(SYS_close_range, first_free + 1, ~0U, 0) == 0);
    REQUIRE(sigprocmask(SIG_SETMASK, &mask, NULL) == 0);
    if (status ==
        128 + SIGALRM) /* the timer of libFuzzer has ended the run, like any other signal */
        return 0;
    REQUIRE(is_of_contract(status));
    REQUIRE(fuzz_is_lines(err.bytes, err.length, &lines));
    REQUIRE(status == STATUS_OK || lines + out.length > 0);
    REQUIRE(strstr(err.bytes, "hush") == NULL || memmem(data, size, "hush", 4) != NULL);
    /* a list is incomplete if the server fails in the middle */
    bool whole = status == STATUS_OK || status == STATUS_HELD;
    if (!whole && out.length > 0 && out.bytes[out.length - 1] != '\n')
        out.bytes[out.length++] = '\n';
    REQUIRE(out.length >= sizeof(out.bytes) - 1 || fuzz_is_lines(out.bytes, out.length, &lines));
    return 0;
}
