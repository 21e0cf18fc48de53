/*
 * Combines the records of the servers of a quorum, each of which may have missed some runs.
 */
#ifndef REDISLOCK_ADMIN_READ_MERGE_H
#define REDISLOCK_ADMIN_READ_MERGE_H

#include "admin/read/record.h"

/* Adds the record of one server to `sum`, which is all 0 at first. */
void merge_record(struct record *sum, const struct record *record);

#endif
