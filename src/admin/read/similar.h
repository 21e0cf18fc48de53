/*
 * Suggests names for one without a record: the user may have made a typing error, or the jobs may
 * use another --prefix.
 */
#ifndef REDISLOCK_ADMIN_READ_SIMILAR_H
#define REDISLOCK_ADMIN_READ_SIMILAR_H

#include "admin/read/inspect.h"

/*
 * Returns up to three names that have a record and are similar to `name`, separated by commas, or
 * "". The text is valid until the next call. Searches only a part of a large database, so that it
 * is fast and does not delay other clients. Does not report failures.
 */
const char *similar_names(struct inspector *inspector, const char *prefix, const char *name);

#endif
