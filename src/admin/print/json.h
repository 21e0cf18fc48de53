/*
 * Prints locks as JSON. redislock-admin(8) describes the members.
 */
#ifndef REDISLOCK_ADMIN_PRINT_JSON_H
#define REDISLOCK_ADMIN_PRINT_JSON_H

#include <stdbool.h>

#include "admin/read/state.h"

/* Prints an element of the array of locks, which the first one begins. */
void json_print_lock(const char *name, const struct lock_state *state, bool is_first);
void json_end_locks(bool is_empty);

/* With several servers, the locks of each one are part of an element of an outer array. */
void json_begin_server(const char *address, bool is_first);
void json_end_server(bool has_locks, bool is_last);

#endif
