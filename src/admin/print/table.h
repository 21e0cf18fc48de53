/*
 * The rows of --list and of its live view.
 */
#ifndef REDISLOCK_ADMIN_PRINT_TABLE_H
#define REDISLOCK_ADMIN_PRINT_TABLE_H

#include <stdbool.h>
#include <stddef.h>

#include "admin/read/state.h"
#include "base/text.h"

#define TABLE_ROW_MAX 4096

struct columns {
    size_t name;
    size_t holder;
    bool is_terminal; /* longer texts are cut, and the last run is shown in fewer words */
};

/* The columns of a table in which nothing is cut. */
extern const struct columns table_full_columns;

/* Returns the columns for a window. */
struct columns table_columns_for(size_t width);

/*
 * Makes room for `name` in a window, if necessary at the cost of the holders. Returns false if it
 * must still be cut.
 */
bool table_widen_names(struct columns *columns, size_t width, const char *name);

/*
 * Adds a text that is already escaped. If it is wider than `width`, it is cut and ends with ">". A
 * number after a blank, such as a PID, is whole or left out. Returns the number of columns.
 */
size_t table_add_cut(struct text *row, const char *visible, size_t width);

void table_add_head(struct text *row, const struct columns *columns);
void table_add_row(struct text *row, const struct columns *columns, const char *name,
                   const struct lock_state *state);

#endif
