/*
 * Names and values in Redis may contain anything. output_text escapes them.
 */
#include "admin/print/line.h"

#include <string.h>

#include "base/clock.h"
#include "command/report.h"

static struct text *empty_line(void)
{
    static char storage[OUTPUT_TEXT_MAX]; /* ten waiters with the longest fields fit */
    static struct text line;
    line = TEXT_OVER(storage);
    return &line;
}

struct text *line_begin(const char *name)
{
    struct text *line = empty_line();
    text_addf(line, "%s: ", name);
    return line;
}

struct text *line_begin_field(const char *label)
{
    struct text *line = empty_line();
    text_addf(line, "  %-13s  ", label);
    return line;
}

void line_print_holder(const char *name, const struct lock_state *state, size_t index)
{
    const struct holder_state *holder = &state->holders[index];
    struct lock_blocker blocker = {
        .holder = holder->holder,
        .read_ms = clock_boot_ms(),
        .age_ms = holder->age_ms,
        .left_ms = holder->left_ms,
        .holders = 1,
        .failed_status = state->record.last_run_failed != 0 ? state->record.last_run.status : -1};
    struct text *line = line_begin(name);
    report_add_holder(line, &blocker);
    if (holder->holder.slot > 0)
        text_addf(line, ", slot %d", holder->holder.slot);
    output_text(line);
}

void line_print_pause(const char *name, const struct holder_state *pause)
{
    struct text *line = line_begin(name);
    report_add_pause(line, &pause->holder, pause->left_ms);
    output_text(line);
}

void line_print_unknown(const char *name, const char *similar)
{
    struct text *line = line_begin(name);
    text_add(line, "free; there is no record of this name");
    output_text(line);
    if (similar[0] == '\0')
        return;
    line = line_begin_field("similar names");
    text_add(line, similar);
    output_text(line);
}

void line_add_time(struct text *line, const struct record *record, int64_t server_ms)
{
    report_add_time(line, server_ms + record->clock_offset_ms, true);
}

void line_add_age(struct text *line, const struct record *record, int64_t server_ms)
{
    text_add_duration(line, record->now_ms - server_ms);
    text_add(line, " ago");
}

void line_add_run_status(struct text *text, int64_t status)
{
    if (status < 0)
        text_add(text, "unknown");
    else
        text_add_int(text, status);
}

void line_add_request_result(struct text *text, const struct once_record *once)
{
    static const struct {
        const char *result;
        const char *words;
    } results[] = {{"started", "it started the job"},
                   {"not started", "the job was not started"},
                   {"held", "the lock was held"},
                   {"done", "the job was already done"}};
    for (size_t i = 0; i < sizeof(results) / sizeof(results[0]); i++)
        if (strcmp(once->request_result, results[i].result) == 0)
            text_add(text, results[i].words);
}
