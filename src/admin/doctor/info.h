/*
 * The checks of --doctor that only need a reply to INFO. The reply is NULL if INFO was refused.
 */
#ifndef REDISLOCK_ADMIN_DOCTOR_INFO_H
#define REDISLOCK_ADMIN_DOCTOR_INFO_H

#include "cli/options.h"
#include "redis/reply.h"

/* Prints the findings about version, memory, persistence and replicas. */
void doctor_info_examine(const struct config *config, const struct reply *info);

/* Returns the number in a field, or -1 if there is none. */
int64_t doctor_info_number(const struct reply *info, const char *field);

/* Returns the calls in a field of INFO commandstats, or -1 if the reply has no statistics. */
int64_t doctor_info_calls(const struct reply *statistics, const char *field);

/* Returns true if a database other than `database` has keys. */
bool doctor_info_has_other_database(const struct reply *info, int database);

#endif
