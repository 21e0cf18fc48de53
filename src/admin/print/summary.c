/*
 * Prints a record as text. The last success and failure have their details only if the table does
 * not contain them.
 */
#include "admin/print/summary.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/print/line.h"
#include "admin/read/outcome.h"
#include "command/report.h"

#define RUNS_SHOWN   5
#define HOSTS_SHOWN  6
#define SCREEN_WIDTH 80
#define RESULT_MAX   48

/* Adds "HOST, TIME" for a time of the server. */
static void add_host_and_time(struct text *line, const struct record *record, const char *host,
                              int64_t server_ms)
{
    text_addf(line, "%s, ", host);
    line_add_time(line, record, server_ms);
}

/* --- Counters and last results; `rows` is the number of runs in the table --------------------- */

static bool is_left_out(const struct record *record, const struct run *run, size_t rows)
{
    return run_exists(run) && history_find_run(&record->history, run) >= rows;
}

static bool is_success_left_out(const struct record *record, size_t rows)
{
    for (size_t i = 0; i < rows; i++) {
        const struct run *run = &record->history.runs[i];
        if (run->status == 0 && run->duration_ms == record->once.done_duration_ms &&
            llabs(run_end_ms(run) - record->once.done_end_ms) < RECORD_SAME_TIME_MS)
            return false;
    }
    return true;
}

/*
 * Shows a use that the history does not contain, such as a crash under an older version. Fencing
 * tokens follow the server's clock, or that of another server of a quorum, which may be ahead. With
 * --once, a waiter also gets one if the job is already done.
 */
static void print_last_use(const struct record *record)
{
    if (record->held_fence > 0 || record->once.is_used || record->last_fence > record->now_ms ||
        record->last_fence < run_end_ms(&record->history.runs[0]) + RECORD_SAME_TIME_MS)
        return;
    struct text *line = line_begin_field("last used");
    line_add_time(line, record, record->last_fence);
    output_text(line);
}

static void print_success(const struct record *record, size_t rows)
{
    const struct once_record *once = &record->once;
    const int64_t end_ms = record_last_success_ms(record);
    struct text *line = line_begin_field("last success");
    if (end_ms == 0) {
        text_add(line, record_uncounted_success_ms(record) > 0 ? "none with --once" : "none");
    } else if (record_is_marked_as_done(record)) {
        add_host_and_time(line, record, once->done_host, end_ms);
        text_add(line, ", marked as done by hand");
    } else if (end_ms == once->done_end_ms && is_success_left_out(record, rows)) {
        add_host_and_time(line, record, once->done_host, end_ms - once->done_duration_ms);
        text_add(line, ", took ");
        text_add_duration(line, once->done_duration_ms);
        text_add(line, ", ended ");
        line_add_age(line, record, end_ms);
    } else {
        const char *host = record_last_success_host(record);
        line_add_age(line, record, end_ms);
        if (host[0] != '\0')
            text_addf(line, ", on %s", host);
    }
    if (once->done_host[0] != '\0' && once->limits.done_request_time[0] == '\0')
        text_add(line, "; --reset has allowed another run");
    output_text(line);
}

/* Adds a duration as in a crontab line: exactly, and with one unit. */
static void add_option_duration(struct text *line, int64_t duration_ms)
{
    static const struct {
        int64_t ms;
        const char *name;
    } units[] = {{86400000, "d"}, {3600000, "h"}, {60000, "m"}, {1000, "s"}, {1, "ms"}};
    size_t i = 0;
    while (duration_ms % units[i].ms != 0)
        i++;
    text_addf(line, "%lld%s", (long long)(duration_ms / units[i].ms), units[i].name);
}

static void print_done_until(const struct record *record)
{
    if (record->once.done_until_ms == 0 || record->once.window_ms <= 0)
        return;
    struct text *line = line_begin_field("done until");
    line_add_time(line, record, record->once.done_until_ms);
    text_add(line, " (--once ");
    add_option_duration(line, record->once.window_ms);
    text_add(line, ")");
    output_text(line);
}

static void print_failures(const struct record *record, size_t rows)
{
    const struct run *last = &record->last_failure;
    const int64_t recent = record->once.failures_since_done; /* version 0.2.0 counts only these */
    const int64_t total = recent > record->failures_total ? recent : record->failures_total;
    if (total > 0) {
        struct text *line = line_begin_field("failures");
        text_add_int(line, total);
        /* `recent` leaves out crashes, runs without --once, and commands that were not started */
        if (record->once.done_host[0] != '\0' &&
            (recent > 0 || !outcome_has_failed_since_done(record)))
            text_addf(line, " in total, %lld since the last success", (long long)recent);
        output_text(line);
    }
    if (is_left_out(record, last, rows)) {
        struct text *line = line_begin_field("last failure");
        add_host_and_time(line, record, last->host, last->start_ms);
        text_add(line, ", took ");
        text_add_duration(line, last->duration_ms);
        text_add(line, ", exit status ");
        line_add_run_result(line, last);
        output_text(line);
    }
}

static void print_attempts(const struct record *record)
{
    if (record->once.attempts == 0)
        return;
    struct text *line = line_begin_field("attempts");
    text_addf(line, "%lld used since ", (long long)record->once.attempts);
    line_add_time(line, record, record->once.first_attempt_ms);
    output_text(line);
}

static void print_unreported(const struct record *record)
{
    const struct run *last = &record->crashes.runs[0];
    if (record->crashes_total <= 0)
        return;
    struct text *line = line_begin_field("no report");
    text_addf(line, "%lld (crashed, killed or disconnected)", (long long)record->crashes_total);
    if (record->crashes.run_count > 0) {
        text_add(line, "; the last one: ");
        add_host_and_time(line, record, last->host, last->start_ms);
        if (history_has_report(&record->history, last))
            text_add(line, ", reported late");
    }
    output_text(line);
}

static void print_counters(const struct record *record)
{
    struct text *line = line_begin_field("runs");
    text_addf(line, "%lld ended, %lld skipped, %lld lost the lock", (long long)record->runs_total,
              (long long)record->skips_total, (long long)record->losses_total);
    output_text(line);
    if (record->skips_total <= 0)
        return;
    line = line_begin_field("skipped");
    text_addf(line, "%lld gave up because the lock was not free", (long long)record->skips_total);
    output_text(line);
}

/* --- Hosts ------------------------------------------------------------------------------------ */

/* A request that has started the job is the holder, or is in the table. */
static void print_request(const struct record *record)
{
    const struct once_record *once = &record->once;
    if (once->last_request_result[0] == '\0' || strcmp(once->last_request_result, "started") == 0)
        return;
    struct text *line = line_begin_field("last request");
    add_host_and_time(line, record, once->last_request.host, once->last_request.start_ms);
    text_add(line, ": ");
    line_add_request_result(line, once);
    output_text(line);
}

/* Adds a comma, and begins a new line if `length` more bytes do not fit. */
static struct text *separate(struct text *line, size_t length)
{
    bool fits = line->length + strlen(", ") + length < SCREEN_WIDTH;
    text_add(line, fits ? ", " : ",");
    if (fits)
        return line;
    output_text(line);
    return line_begin_field("");
}

static void print_hosts(const struct record *record, bool are_absent, size_t most)
{
    struct text *line = line_begin_field(are_absent ? "absent hosts" : "hosts");
    size_t count = 0;
    for (size_t i = 0; i < record->history.host_count; i++) {
        const struct host *host = &record->history.hosts[i];
        if (record_host_is_absent(record, host) != are_absent || ++count > most)
            continue;
        char storage[HOLDER_FIELD_MAX + 64];
        struct text words = TEXT_OVER(storage);
        text_addf(&words, "%s (%s", host->name, count == 1 ? "last asked " : "");
        line_add_age(&words, record, host->asked_ms);
        text_add(&words, ")");
        if (count > 1)
            line = separate(line, words.length);
        text_add(line, words.at);
    }
    if (count > most) {
        line = separate(line, strlen("and 10 more"));
        text_addf(line, "and %zu more", count - most);
    }
    if (count > 0)
        output_text(line);
}

/* --- The table of runs ------------------------------------------------------------------------ */

/* Returns the number of columns that output_text needs for `word`. */
static int visible_width(const char *word)
{
    char storage[4 * HOLDER_FIELD_MAX + 1];
    struct text visible = TEXT_OVER(storage);
    size_t width;
    text_add_visible(&visible, word);
    (void)text_fit(visible.at, SIZE_MAX, &width);
    return (int)width;
}

static int result_width(const struct run *run)
{
    char storage[RESULT_MAX];
    struct text result = TEXT_OVER(storage);
    line_add_run_result(&result, run);
    return (int)result.length;
}

static void print_run(const struct record *record, const struct run *run, int host_width,
                      int status_width)
{
    char storage[4 * HOLDER_FIELD_MAX + 512];
    char took_storage[32];
    char status_storage[RESULT_MAX];
    struct text row = TEXT_OVER(storage);
    struct text took = TEXT_OVER(took_storage);
    struct text status = TEXT_OVER(status_storage);
    if (run_has_report(run))
        text_add_duration(&took, run->duration_ms);
    else
        text_add(&took, "-");
    line_add_run_result(&status, run);
    text_add(&row, "  ");
    line_add_time(&row, record, run->start_ms);
    text_addf(&row, "  %s%*s  %-6s  %-*s  %s", run->host, host_width - visible_width(run->host), "",
              took.at, status_width, status.at, run->command[0] != '\0' ? run->command : "-");
    output_text(&row);
}

static void print_table(const struct record *record, size_t rows)
{
    int host_width = visible_width("HOST");
    int status_width = visible_width("no report");
    for (size_t i = 0; i < rows; i++) {
        int width = visible_width(record->history.runs[i].host);
        host_width = width > host_width ? width : host_width;
        width = result_width(&record->history.runs[i]);
        status_width = width > status_width ? width : status_width;
    }
    (void)printf("\n  %-19s  %-*s  %-6s  %-*s  %s\n", "START", host_width, "HOST", "TOOK",
                 status_width, "STATUS", "COMMAND");
    for (size_t i = 0; i < rows; i++)
        print_run(record, &record->history.runs[i], host_width, status_width);
}

void summary_print(const struct record *record, bool shows_all)
{
    const size_t runs = record->history.run_count;
    const size_t rows = shows_all || runs < RUNS_SHOWN ? runs : RUNS_SHOWN;
    const size_t hosts = shows_all ? HISTORY_MAX : HOSTS_SHOWN;
    print_last_use(record);
    print_success(record, rows);
    print_done_until(record);
    print_counters(record);
    print_failures(record, rows);
    print_unreported(record);
    print_attempts(record);
    print_request(record);
    print_hosts(record, false, hosts);
    print_hosts(record, true, hosts);
    if (rows > 0)
        print_table(record, rows);
}
