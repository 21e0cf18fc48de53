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

/* Returns the calls of FLUSHDB and FLUSHALL in INFO commandstats, or -1 if it has no statistics. */
int64_t doctor_info_flushes(const struct reply *statistics);

#endif
