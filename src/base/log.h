/*
 * Messages on stderr, errors of stdout, and events for programs on the descriptor of --status-fd.
 *
 * A message is one line, "redislock: NAME: text", written with one write(2) so that the lines of
 * several processes stay whole. Control characters are escaped. Never pass a secret. All functions
 * can be called from several threads, and they do not change errno.
 *
 * Messages and events do not wait for a reader: if a line is not accepted at once, it is dropped,
 * and the next one contains the number of missing lines. They wait for a regular file, except
 * between log_queue_open and log_queue_close.
 */
#ifndef REDISLOCK_BASE_LOG_H
#define REDISLOCK_BASE_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"
#include "base/text.h"

#define LOG_LINE_MAX 4096

enum log_format { LOG_FORMAT_TEXT, LOG_FORMAT_JSON };

struct log_settings {
    const char *name;       /* the lock, printed before each message; NULL: none */
    enum log_format format; /* JSON: {"time":…,"level":…,"name":…,"message":…} */
    bool verbose;           /* print log_info messages */
    int event_fd;           /* the descriptor for events; -1: none */
};

/* Call this before a thread is created. */
void log_setup(const struct log_settings *settings);

/*
 * Between these calls, lines for regular files pass through file_queue.h, so that a file that hangs
 * cannot keep redislock from renewing the lock or stopping the job. Open the queue directly before
 * the renewal thread starts, and close it after the release. Closing waits for the files without
 * a limit.
 */
void log_queue_open(void);
void log_queue_close(void);

/* Returns true if JOURNAL_STREAM names stderr. */
bool log_goes_to_journal(void);

enum log_level { LEVEL_ERROR, LEVEL_WARNING, LEVEL_NOTICE, LEVEL_INFO };

void log_print(enum log_level level, const char *format, ...) __attribute__((format(printf, 2, 3)));

#define log_error(...)   log_print(LEVEL_ERROR, __VA_ARGS__)
#define log_warning(...) log_print(LEVEL_WARNING, __VA_ARGS__)
#define log_notice(...)  log_print(LEVEL_NOTICE, __VA_ARGS__)
#define log_info(...)    log_print(LEVEL_INFO, __VA_ARGS__) /* only with `verbose` */

/* Adds the text of later errors to `copy` as well, until it is NULL again. Not with threads. */
void log_copy_errors(struct text *copy);

/*
 * Replaces the last line of the terminal with `message`, cut to the terminal's width, or clears it
 * if `message` is NULL. Use it only if stderr is a terminal.
 */
void log_status(const char *message);

/*
 * Flushes what was written to stdout with stdio. Returns STATUS_OK, or STATUS_OS after a message,
 * for example if the disk is full.
 */
enum exit_status output_finish(void);

/*
 * An event is one line with a JSON object:
 *
 *     struct event event;
 *     event_begin(&event, "acquired");
 *     event_int(&event, "fence", fence);
 *     event_send(&event);
 *
 * A reader that has closed its end is not an error, because the job does not depend on it.
 */
struct event {
    /* how long event_send waits for the reader; 0 after event_begin, because a job must not wait */
    int wait_ms;
    struct text line; /* in `storage` */
    char storage[LOG_LINE_MAX];
};

void event_begin(struct event *event, const char *what);
void event_string(struct event *event, const char *key, const char *value);
void event_int(struct event *event, const char *key, int64_t value);
void event_send(struct event *event);

#endif
