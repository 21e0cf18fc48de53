/*
 * Prints the lines of the modes for one name, with the phrases that they share with --list:
 *
 *     struct text *line = line_begin_field("command");
 *     text_add(line, holder->command);
 *     output_text(line);
 *
 * There is only one line, which each call of line_begin or line_begin_field empties.
 */
#ifndef REDISLOCK_ADMIN_PRINT_LINE_H
#define REDISLOCK_ADMIN_PRINT_LINE_H

#include "admin/read/state.h"
#include "base/text.h"

/* Begins a line with "NAME: ". */
struct text *line_begin(const char *name);

/* Begins an indented line with a label. */
struct text *line_begin_field(const char *label);

/* Prints "NAME: held by web-2 (pid 4711, deploy) since 02:00:00, 3m12s ago". */
void line_print_holder(const char *name, const struct lock_state *state, size_t index);

/* Prints "NAME: paused by alice on ops-1 until 04:00:00". */
void line_print_pause(const char *name, const struct holder_state *pause);

/* Prints the same, and how to end the pause. */
void line_print_remaining_pause(const char *name, const struct holder_state *pause);

/* Prints the holders whose jobs may be running. Returns false if there is none. */
bool line_print_jobs(const char *name, const struct lock_state *state);

/* Prints "waiting  1: web-1 (pid 815, deploy)" and `ending`, if there are waiters. */
void line_print_waiters(const struct lock_state *state, const char *ending);

/* With several servers, prints that there may be waiters, which are not in a queue. */
void line_print_unknown_waiters(size_t server_count);

/* Prints that a name does not have a record, and the `similar` names unless this is "". */
void line_print_unknown(const char *name, const char *similar);

/* Adds the date and time that the clock of this host showed at a time of the server. */
void line_add_time(struct text *line, const struct record *record, int64_t server_ms);

/* Adds "3m12s ago" for a time of the server. */
void line_add_age(struct text *line, const struct record *record, int64_t server_ms);

/* Adds the result of the last request with --once, such as "the job was already done". */
void line_add_request_result(struct text *text, const struct once_record *once);

/* Adds the exit status of a run, or why it has none. */
void line_add_run_result(struct text *text, const struct run *run);

#endif
