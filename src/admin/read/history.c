/*
 * Parses the lists of runs and hosts in a record, and adds entries to them. The lists are sorted
 * here, because entries also come from the fields of older versions and from other servers of a
 * quorum. If a list is full, the oldest entry is dropped.
 */
#include "admin/read/history.h"

#include <string.h>

#include "base/secret.h"
#include "base/text.h"
#include "redis/reply.h"

bool run_exists(const struct run *run)
{
    return run->host[0] != '\0';
}

bool run_has_report(const struct run *run)
{
    return run->duration_ms >= 0;
}

int64_t run_end_ms(const struct run *run)
{
    return run->start_ms + run->duration_ms;
}

const char *run_mark_word(enum run_mark mark)
{
    static const char *const words[RUN_MARK_COUNT] = {"", "uncounted", "unstarted", "unlocked"};
    return words[mark];
}

struct run run_of_holder(const struct holder *holder)
{
    struct run run = {
        .fence = holder->fence, .start_ms = holder->start_ms, .duration_ms = -1, .status = -1};
    memcpy(run.host, holder->host, sizeof(run.host));
    memcpy(run.command, holder->command, sizeof(run.command));
    return run;
}

/* --- Parsing ---------------------------------------------------------------------------------- */

/* Moves `*at` to the next field, or to the end of the line. Returns the length of this field. */
static size_t skip_field(const char **at)
{
    size_t length = strcspn(*at, ":\n");
    *at += length + ((*at)[length] == ':');
    return length;
}

/* Returns -1 if the field is empty, negative or not a number. */
static int64_t read_number(const char **at)
{
    const char *field = *at;
    return text_parse_number(field, skip_field(at), REPLY_NUMBER_MAX);
}

static bool read_word(const char **at, char word[HOLDER_FIELD_MAX + 1])
{
    const char *field = *at;
    if (!holder_read_word(field, skip_field(at), word))
        return false;
    secret_hide(word, strlen(word));
    return true;
}

/* Ignores the marks of later versions. */
static enum run_mark read_mark(const char **at)
{
    const char *field = *at;
    const size_t length = skip_field(at);
    for (enum run_mark mark = 0; mark < RUN_MARK_COUNT; mark++)
        if (text_after(field, run_mark_word(mark)) == field + length)
            return mark;
    return RUN_UNMARKED;
}

static const char *next_line(const char *line)
{
    line += strcspn(line, "\n");
    return line + strspn(line, "\n");
}

struct run run_parse(const char *text)
{
    struct run run = {.fence = read_number(&text)};
    run.start_ms = read_number(&text);
    run.duration_ms = read_number(&text);
    run.status = read_number(&text);
    if (run.fence < 0 || run.start_ms < 0 || !read_word(&text, run.host) ||
        !read_word(&text, run.command))
        return (struct run){.fence = 0};
    run.mark = read_mark(&text);
    return run;
}

void history_parse_runs(struct history *history, const char *text)
{
    for (; *text != '\0'; text = next_line(text)) {
        const struct run run = run_parse(text);
        history_add_run(history, &run);
    }
}

void history_parse_hosts(struct history *history, const char *text)
{
    for (; *text != '\0'; text = next_line(text)) {
        struct host host = {.asked_ms = read_number(&text)};
        const char *name = text;
        if (host.asked_ms >= 0 && read_word(&text, host.name) &&
            holder_read_word(name, strcspn(name, ":\n"), host.stored_name))
            history_add_host(history, &host);
    }
}

/* --- The lists -------------------------------------------------------------------------------- */

static void insert_entry(void *entries, size_t *count, size_t position, const void *entry,
                         size_t size)
{
    char *at = (char *)entries + position * size;
    if (position == HISTORY_MAX)
        return;
    if (*count < HISTORY_MAX)
        ++*count;
    memmove(at + size, at, (*count - 1 - position) * size);
    memcpy(at, entry, size);
}

static void remove_entry(void *entries, size_t *count, size_t position, size_t size)
{
    char *at = (char *)entries + position * size;
    --*count;
    memmove(at, at + size, (*count - position) * size);
}

static bool is_same_run(const struct run *a, const struct run *b)
{
    if (a->fence > 0 && b->fence > 0)
        return a->fence == b->fence;
    return a->start_ms == b->start_ms && a->duration_ms == b->duration_ms && a->status == b->status;
}

size_t history_find_run(const struct history *history, const struct run *run)
{
    for (size_t i = 0; i < history->run_count; i++)
        if (is_same_run(&history->runs[i], run))
            return i;
    return HISTORY_MAX;
}

bool history_has_run(const struct history *history, const struct run *run)
{
    return history_find_run(history, run) < HISTORY_MAX;
}

bool history_has_report(const struct history *history, const struct run *run)
{
    size_t position = history_find_run(history, run);
    return position < HISTORY_MAX && run_has_report(&history->runs[position]);
}

/* Fencing tokens keep their order even if the server's clock is set back. */
static bool is_newer(const struct run *a, const struct run *b)
{
    return a->fence > 0 && b->fence > 0 ? a->fence > b->fence : a->start_ms > b->start_ms;
}

void history_add_run(struct history *history, const struct run *run)
{
    size_t position = 0;
    if (!run_exists(run) || history_has_report(history, run))
        return;
    history_remove_run(history, run);
    while (position < history->run_count && is_newer(&history->runs[position], run))
        position++;
    insert_entry(history->runs, &history->run_count, position, run, sizeof(*run));
}

void history_remove_run(struct history *history, const struct run *run)
{
    size_t position = history_find_run(history, run);
    if (position < HISTORY_MAX)
        remove_entry(history->runs, &history->run_count, position, sizeof(*run));
}

void history_add_host(struct history *history, const struct host *host)
{
    size_t position = 0;
    if (host->name[0] == '\0')
        return;
    for (; position < history->host_count && history->hosts[position].asked_ms > host->asked_ms;
         position++)
        if (strcmp(history->hosts[position].stored_name, host->stored_name) == 0)
            return;
    for (size_t i = position; i < history->host_count; i++)
        if (strcmp(history->hosts[i].stored_name, host->stored_name) == 0)
            remove_entry(history->hosts, &history->host_count, i, sizeof(*host));
    insert_entry(history->hosts, &history->host_count, position, host, sizeof(*host));
}
