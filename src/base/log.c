/*
 * Formats messages and events, and counts the lines that were dropped.
 */
#include "base/log.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/descriptor.h"
#include "base/file_queue.h"

_Static_assert(LOG_LINE_MAX <= PIPE_BUF, "a pipe accepts a line in one piece");

#define EVENT_END "}\n"

struct output {
    bool uses_queue;    /* it is a regular file, and a job runs */
    atomic_int missing; /* dropped lines that have not been reported yet */
};

static struct log_settings settings;
static struct text *error_copy;
static struct output messages;
static struct output events;

void log_setup(const struct log_settings *wanted)
{
    settings = *wanted;
}

void log_copy_errors(struct text *copy)
{
    error_copy = copy;
}

/*
 * systemd sets JOURNAL_STREAM to the device and inode of stderr if stderr is connected to the
 * journal. That is never a regular file, for which fstat(2) could hang.
 */
bool log_goes_to_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat status;
    char expected_storage[64];
    struct text expected = TEXT_OVER(expected_storage);
    if (stream == NULL || messages.uses_queue || fstat(STDERR_FILENO, &status) != 0)
        return false;
    text_addf(&expected, "%ju:%ju", (uintmax_t)status.st_dev, (uintmax_t)status.st_ino);
    return strcmp(stream, expected.at) == 0;
}

static void add_text_line(struct text *line, enum log_level level, const char *message)
{
    static const char *const priority[] = {"<3>", "<4>", "<5>", "<6>"}; /* for the journal */
    if (log_goes_to_journal())
        text_add(line, priority[level]);
    text_add(line, "redislock: ");
    if (settings.name != NULL) {
        text_add_visible(line, settings.name);
        text_add(line, ": ");
    }
    text_add_visible(line, message);
}

static void add_json_line(struct text *line, enum log_level level, const char *message)
{
    static const char *const name[] = {"error", "warning", "notice", "info"};
    text_add(line, "{\"time\":\"");
    text_add_timestamp(line, clock_wall_ms());
    text_addf(line, "\",\"level\":\"%s\"", name[level]);
    if (settings.name != NULL) {
        text_add(line, ",\"name\":\"");
        text_add_json(line, settings.name);
        text_add(line, "\"");
    }
    text_add(line, ",\"message\":\"");
    text_add_json(line, message);
}

/* If the line is dropped, `weight` more lines are missing: itself, and those that it reports. */
static void write_line(struct output *output, int fd, const struct text *line, int weight,
                       int wait_ms)
{
    if (output->uses_queue)
        file_queue_add(fd, line, &output->missing, weight);
    else if (!descriptor_write_line(fd, line->at, line->length, wait_ms))
        atomic_fetch_add(&output->missing, weight);
}

/* A warning about the settings must not end a run because stderr is a closed pipe or a full file. */
static void write_without_signal(const struct text *line, int weight)
{
    sigset_t caused;
    sigset_t before;
    sigemptyset(&caused);
    sigaddset(&caused, SIGPIPE);
    sigaddset(&caused, SIGXFSZ);
    pthread_sigmask(SIG_BLOCK, &caused, &before);
    write_line(&messages, STDERR_FILENO, line, weight, 0);
    (void)sigtimedwait(&caused, NULL, &(struct timespec){0, 0});
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

static void write_message(enum log_level level, const char *message, int weight)
{
    bool is_json = settings.format == LOG_FORMAT_JSON;
    const char *end = is_json ? "\"}\n" : "\n";
    char storage[LOG_LINE_MAX];
    struct text line =
        text_over(storage, sizeof(storage) - strlen(end)); /* only the message is cut */
    if (is_json)
        add_json_line(&line, level, message);
    else
        add_text_line(&line, level, message);
    line.capacity = sizeof(storage);
    text_add(&line, end);
    write_without_signal(&line, weight);
}

static void report_missing(void)
{
    char storage[96];
    struct text report = TEXT_OVER(storage);
    int count = atomic_exchange(&messages.missing, 0);
    if (count == 0)
        return;
    text_addf(&report,
              "%d message%s missing here, because writing to stderr failed or took too long", count,
              count == 1 ? " is" : "s are");
    write_message(LEVEL_WARNING, report.at, count);
}

void log_queue_open(void)
{
    file_queue_open();
    messages.uses_queue = descriptor_is_file(STDERR_FILENO);
    events.uses_queue = settings.event_fd >= 0 && descriptor_is_file(settings.event_fd);
}

void log_queue_close(void)
{
    file_queue_close();
    messages.uses_queue = events.uses_queue = false;
    report_missing();
}

void log_print(enum log_level level, const char *format, ...)
{
    if (level == LEVEL_INFO && !settings.verbose)
        return;
    int saved = errno;
    char storage[LOG_LINE_MAX / 4]; /* an escaped byte needs four */
    struct text message = TEXT_OVER(storage);
    va_list arguments;
    va_start(arguments, format);
    text_addv(&message, format, arguments);
    va_end(arguments);
    if (level == LEVEL_ERROR && error_copy != NULL)
        text_add(error_copy, message.at);
    report_missing();
    write_message(level, message.at, 1);
    errno = saved;
}

static size_t terminal_width(void)
{
    struct winsize size;
    if (ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0)
        return 80;
    return size.ws_col;
}

void log_status(const char *message)
{
    int saved = errno;
    char shown_storage[LOG_LINE_MAX / 2];
    char line_storage[LOG_LINE_MAX];
    struct text line = TEXT_OVER(line_storage);
    text_add(&line, "\r\033[K");
    if (message != NULL) {
        struct text shown = TEXT_OVER(shown_storage);
        add_text_line(&shown, LEVEL_NOTICE, message);
        size_t width = terminal_width(); /* a longer line would wrap, and could not be replaced */
        size_t used;
        text_add_bytes(&line, shown.at, text_fit(shown.at, width - 1, &used));
    }
    write_without_signal(&line, 0);
    errno = saved;
}

enum exit_status output_finish(void)
{
    static bool is_reported; /* there may be several parts, such as one for each server */
    if (fflush(stdout) == 0 && ferror(stdout) == 0)
        return STATUS_OK;
    if (!is_reported)
        log_error("cannot write to stdout: %s", strerror(errno));
    is_reported = true;
    return STATUS_OS;
}

void event_begin(struct event *event, const char *what)
{
    event->wait_ms = 0;
    if (settings.event_fd < 0)
        return;
    event->line = text_over(event->storage, LOG_LINE_MAX - strlen(EVENT_END));
    text_addf(&event->line, "{\"event\":\"%s\",\"time\":\"", what);
    text_add_timestamp(&event->line, clock_wall_ms());
    text_add(&event->line, "\"");
    event_string(event, "name", settings.name);
}

static void add_member(struct event *event, const char *key, const char *string, int64_t number)
{
    struct text *line = &event->line;
    if (settings.event_fd < 0)
        return;
    const struct text before = *line;
    text_addf(line, ",\"%s\":", key);
    if (string != NULL) {
        text_add(line, "\"");
        text_add_json(line, string);
        text_add(line, "\"");
    } else {
        text_add_int(line, number);
    }
    /* omit a member that does not fit, such as a name with hundreds of control characters */
    if (line->cut)
        *line = before;
}

void event_string(struct event *event, const char *key, const char *value)
{
    add_member(event, key, value, 0);
}

void event_int(struct event *event, const char *key, int64_t value)
{
    add_member(event, key, NULL, value);
}

void event_send(struct event *event)
{
    if (settings.event_fd < 0)
        return;
    int count = atomic_exchange(&events.missing, 0);
    if (count > 0)
        event_int(event, "missing", count);
    event->line.capacity += strlen(EVENT_END);
    text_add(&event->line, EVENT_END);
    write_line(&events, settings.event_fd, &event->line, count + 1, event->wait_ms);
}
