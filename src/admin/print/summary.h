/*
 * Prints the record of a name for --status: its counters, its hosts, and a table of its runs.
 */
#ifndef REDISLOCK_ADMIN_PRINT_SUMMARY_H
#define REDISLOCK_ADMIN_PRINT_SUMMARY_H

#include <stdbool.h>

#include "admin/read/record.h"

/* Without `shows_all`, prints only as many runs and hosts as fit on one screen. */
void summary_print(const struct record *record, bool shows_all);

#endif
