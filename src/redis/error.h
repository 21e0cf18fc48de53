/*
 * The error replies of servers. To add the text of an error, add a row to the table in error.c.
 */
#ifndef REDISLOCK_REDIS_ERROR_H
#define REDISLOCK_REDIS_ERROR_H

#include <stddef.h>

#include "base/failure.h"

/* Returns the length of an error reply without the arguments that the server repeats at its end. */
size_t error_length_without_arguments(const char *reply, size_t length);

/* Returns the failure that an error reply stands for. `reply` does not include the leading '-'. */
enum failure failure_of_reply(const char *reply, size_t length);

/* The same for a reply to AUTH or SELECT that failure_of_reply does not know. */
enum failure failure_of_login(const char *reply, size_t length, enum failure otherwise);

#endif
