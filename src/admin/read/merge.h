/*
 * Combines the records of the servers of a quorum, each of which may have missed some runs.
 */
#ifndef REDISLOCK_ADMIN_READ_MERGE_H
#define REDISLOCK_ADMIN_READ_MERGE_H

#include "admin/read/record.h"

/*
 * Combines `count` records, one for each server. The record of a server that could not be read is
 * all 0.
 */
void merge_records(struct record *sum, const struct record *records, size_t count);

#endif
