/*
 * Prints locks in the text format of Prometheus, for --list --metrics. The format groups the
 * samples by metric, so the numbers of all locks are collected first.
 */
#ifndef REDISLOCK_ADMIN_PRINT_METRICS_H
#define REDISLOCK_ADMIN_PRINT_METRICS_H

#include <stddef.h>

#include "admin/read/state.h"

struct metrics;

/* Returns room for `count` locks, or NULL if memory runs out. Release it with free(). */
struct metrics *metrics_open(size_t count);

/* `name` is not copied. */
void metrics_add(struct metrics *metrics, const char *name, const struct lock_state *state);

void metrics_print(const struct metrics *metrics);

#endif
