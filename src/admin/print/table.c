/*
 * Widths are columns of a terminal, not bytes.
 */
#include "admin/print/table.h"

#include "admin/print/line.h"
#include "command/report.h"

#define NAME_WIDTH   28
#define HOLDER_WIDTH 30
#define NARROWEST    8
#define OTHERS_WIDTH 23 /* age, left, waiters, and the blanks between all of them */
#define LAST_WIDTH   30 /* "2026-01-31 02:00:00 status 137" */
#define BRIEF_WIDTH  22 /* "status 137, 12d05h ago" */

const struct columns table_full_columns = {.name = NAME_WIDTH, .holder = HOLDER_WIDTH};

struct columns table_columns_for(size_t width)
{
    struct columns columns = {.name = NAME_WIDTH, .holder = HOLDER_WIDTH, .is_cut = true};
    if (width >= NAME_WIDTH + HOLDER_WIDTH + OTHERS_WIDTH + LAST_WIDTH)
        return columns;
    size_t rest = width > OTHERS_WIDTH + BRIEF_WIDTH ? width - OTHERS_WIDTH - BRIEF_WIDTH : 0;
    columns.brief = true;
    if (rest >= NAME_WIDTH + HOLDER_WIDTH)
        return columns;
    columns.name = rest / 2 > NARROWEST ? rest / 2 : NARROWEST;
    columns.holder = columns.name;
    return columns;
}

void table_widen_names(struct columns *columns, size_t width, const char *name)
{
    char storage[TABLE_ROW_MAX];
    struct text visible = TEXT_OVER(storage);
    const size_t others = OTHERS_WIDTH + (columns->brief ? BRIEF_WIDTH : LAST_WIDTH);
    size_t needed;
    if (width <= others + NARROWEST)
        return;
    text_add_visible(&visible, name);
    (void)text_fit(visible.at, width - others - NARROWEST, &needed);
    if (needed <= columns->name)
        return;
    columns->name = needed;
    if (columns->holder > width - others - needed)
        columns->holder = width - others - needed;
}

static void add_column(struct text *row, const struct columns *columns, const char *words,
                       size_t width)
{
    char storage[TABLE_ROW_MAX];
    struct text visible = TEXT_OVER(storage);
    size_t used;
    text_add_visible(&visible, words);
    text_add_bytes(row, visible.at,
                   text_fit(visible.at, columns->is_cut ? width : SIZE_MAX, &used));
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
                  state->record.last_run_failed != 0 ? "(failed on %s)" : "(minimum hold of %s)",
                  holder->host);
    else
        text_addf(text, "%s %lld %s", holder->host, (long long)holder->pid, holder->command);
    if (state->holder_count > 0 && state->holding > 1)
        text_addf(text, " +%lld", (long long)state->holding - 1);
}

static void add_last_run(struct text *row, const struct lock_state *state, bool brief)
{
    if (!run_exists(&state->record.last_run)) {
        text_add(row, "-");
    } else if (brief) {
        text_add(row, "status ");
        line_add_run_result(row, &state->record.last_run);
        text_add(row, ", ");
        line_add_age(row, &state->record, run_end_ms(&state->record.last_run));
    } else {
        line_add_time(row, &state->record, state->record.last_run.start_ms);
        text_add(row, " status ");
        line_add_run_result(row, &state->record.last_run);
    }
}

/* Adds the record behind --once in a few words. */
static void add_once(struct text *row, const struct lock_state *state)
{
    const struct once_record *once = &state->record.once;
    if (once->success_host[0] != '\0') {
        text_add(row, "; succeeded ");
        line_add_age(row, &state->record, once->success_end_ms);
    } else {
        text_add(row, "; never succeeded");
    }
    if (once->failures > 0)
        text_addf(row, "; %lld failed", (long long)once->failures);
    if (once->unreported > 0)
        text_addf(row, "; %lld did not report", (long long)once->unreported);
    if (once->request_result[0] != '\0') {
        text_add(row, "; requested ");
        text_add_duration(row, state->record.now_ms - once->request.start_ms);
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
    add_last_run(row, state, columns->brief);
    if (state->is_paused)
        add_pause(row, &state->pause);
    if (state->record.once.is_used)
        add_once(row, state);
}
