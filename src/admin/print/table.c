/*
 * Formats the rows of --list. Widths are columns of a terminal, not bytes.
 */
#include "admin/print/table.h"

#include "admin/print/line.h"
#include "admin/read/outcome.h"
#include "command/report.h"

#define NAME_WIDTH   28
#define HOLDER_WIDTH 30
#define NARROWEST    8
#define OTHERS_WIDTH 23 /* age, left, waiters, and the blanks between all of them */
#define LAST_WIDTH   24 /* "not counted, 12d05h ago>" */

const struct columns table_full_columns = {.name = NAME_WIDTH, .holder = HOLDER_WIDTH};

struct columns table_columns_for(size_t width)
{
    struct columns columns = {.name = NAME_WIDTH, .holder = HOLDER_WIDTH, .is_terminal = true};
    size_t rest = width > OTHERS_WIDTH + LAST_WIDTH ? width - OTHERS_WIDTH - LAST_WIDTH : 0;
    if (rest >= NAME_WIDTH + HOLDER_WIDTH)
        return columns;
    columns.holder = rest / 2 > NARROWEST ? rest / 2 : NARROWEST;
    columns.name = rest / 2 >= NARROWEST ? rest - columns.holder : NARROWEST;
    return columns;
}

bool table_widen_names(struct columns *columns, size_t width, const char *name)
{
    char storage[TABLE_ROW_MAX];
    struct text visible = TEXT_OVER(storage);
    const size_t others = OTHERS_WIDTH + LAST_WIDTH;
    size_t needed;
    text_add_visible(&visible, name);
    const size_t most = width > others + 2 * NARROWEST ? width - others - NARROWEST : NARROWEST;
    const bool fits = text_fit(visible.at, most, &needed) == visible.length;
    if (needed <= columns->name)
        return fits;
    columns->name = needed;
    if (columns->holder > width - others - needed)
        columns->holder = width - others - needed;
    return fits;
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

size_t table_add_cut(struct text *row, const char *visible, size_t width)
{
    size_t used;
    size_t length = text_fit(visible, width, &used);
    if (visible[length] == '\0' || width == 0) {
        text_add_bytes(row, visible, length);
        return used;
    }
    length = text_fit(visible, width - 1, &used);
    size_t start = length; /* of the number that would be cut */
    while (start > 0 && is_digit(visible[start]) && is_digit(visible[start - 1]))
        start--;
    if (start > 0 && visible[start - 1] == ' ') {
        used -= length - start;
        length = start;
    }
    text_add_bytes(row, visible, length);
    text_add_char(row, '>');
    return used + 1;
}

static void add_column(struct text *row, const struct columns *columns, const char *words,
                       size_t width)
{
    char storage[TABLE_ROW_MAX];
    struct text visible = TEXT_OVER(storage);
    text_add_visible(&visible, words);
    size_t used = table_add_cut(row, visible.at, columns->is_terminal ? width : SIZE_MAX);
    text_addf(row, "%*s", used < width ? (int)(width + 1 - used) : 1, "");
}

static void add_duration_column(struct text *row, const struct columns *columns, int64_t ms,
                                const char *if_negative)
{
    char storage[32];
    struct text words = TEXT_OVER(storage);
    if (ms < 0)
        text_add(&words, if_negative);
    else
        text_add_duration(&words, ms);
    add_column(row, columns, words.at, 7);
}

void table_add_head(struct text *row, const struct columns *columns)
{
    add_column(row, columns, "NAME", columns->name);
    add_column(row, columns, "HOLDER", columns->holder);
    add_column(row, columns, "AGE", 7);
    add_column(row, columns, "LEFT", 7);
    add_column(row, columns, "WAIT", 4);
    text_add(row, "LAST RUN");
}

static void add_holder(struct text *text, const struct lock_state *state)
{
    const struct holder *holder = &state->holders[0].holder;
    if (state->holder_count == 0)
        text_add(text, state->is_paused ? "(paused)" : "-");
    else if (holder->kind == HOLDER_OTHER_PROGRAM)
        text_add(text, "(another program)");
    else if (holder->kind == HOLDER_RESIDUE)
        text_addf(text,
                  state->record.last_run_delays_next != 0 ? "(failed on %s)"
                                                          : "(minimum hold of %s)",
                  holder->host);
    else
        text_addf(text, "%s %lld %s", holder->host, (long long)holder->pid, holder->command);
    if (state->holder_count > 0 && state->holding > 1)
        text_addf(text, " +%lld", (long long)state->holding - 1);
}

/* Begins with the outcome, because the end of the row may be cut. */
static void add_outcome_and_age(struct text *row, const struct record *record, struct outcome last)
{
    if (last.kind == OUTCOME_NO_REPORT) {
        text_add(row, "no report");
    } else if (last.kind == OUTCOME_UNCOUNTED) {
        text_add(row, "not counted");
    } else {
        text_add(row, last.kind == OUTCOME_FAILED ? "failed " : "status ");
        line_add_run_result(row, last.run);
    }
    text_add(row, ", ");
    line_add_age(row, record, run_has_report(last.run) ? run_end_ms(last.run) : last.run->start_ms);
}

/* Programs may depend on this form. */
static void add_start_and_status(struct text *row, const struct record *record, struct outcome last)
{
    line_add_time(row, record, last.run->start_ms);
    text_add(row, " status ");
    if (last.kind == OUTCOME_NO_REPORT)
        text_add(row, "no report");
    else if (last.kind == OUTCOME_UNCOUNTED)
        text_add(row, "0 (not counted)");
    else
        line_add_run_result(row, last.run);
}

static void add_last_run(struct text *row, const struct columns *columns,
                         const struct record *record)
{
    const struct outcome last = outcome_of_last_run(record);
    if (last.kind == OUTCOME_NONE)
        text_add(row, "-");
    else if (columns->is_terminal)
        add_outcome_and_age(row, record, last);
    else
        add_start_and_status(row, record, last);
}

/* Adds the record behind --once in a few words. */
static void add_once(struct text *row, const struct lock_state *state)
{
    const struct once_record *once = &state->record.once;
    if (once->done_host[0] != '\0') {
        text_add(row, "; succeeded ");
        line_add_age(row, &state->record, record_last_success_ms(&state->record));
    } else {
        text_add(row, "; never succeeded");
    }
    if (once->failures_since_done > 0)
        text_addf(row, "; %lld failed", (long long)once->failures_since_done);
    if (once->crashes_total > 0)
        text_addf(row, "; %lld did not report", (long long)once->crashes_total);
    if (once->last_request_result[0] != '\0') {
        text_add(row, "; requested ");
        text_add_duration(row, state->record.now_ms - once->last_request.start_ms);
        text_add(row, " ago: ");
        line_add_request_result(row, once);
    }
}

static void add_pause(struct text *row, const struct holder_state *pause)
{
    char storage[TABLE_ROW_MAX];
    struct text words = TEXT_OVER(storage);
    report_add_pause(&words, &pause->holder, pause->left_ms);
    text_add(row, "; ");
    text_add_visible(row, words.at);
}

void table_add_row(struct text *row, const struct columns *columns, const char *name,
                   const struct lock_state *state)
{
    char storage[TABLE_ROW_MAX];
    struct text words = TEXT_OVER(storage);
    bool held = lock_state_is_held(state);
    const struct holder_state *first = state->holder_count > 0 ? state->holders : &state->pause;
    add_column(row, columns, name, columns->name);
    add_holder(&words, state);
    add_column(row, columns, words.at, columns->holder);
    add_duration_column(row, columns, held ? first->age_ms : -1, "-");
    add_duration_column(row, columns, held ? first->left_ms : -1, held ? "never" : "-");
    words = TEXT_OVER(storage);
    text_add_int(&words, state->waiting);
    add_column(row, columns, words.at, 4);
    add_last_run(row, columns, &state->record);
    if (state->is_paused)
        add_pause(row, &state->pause);
    if (state->record.once.is_used)
        add_once(row, state);
}
