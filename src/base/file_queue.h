/*
 * A queue of lines for regular files. A write to a file can hang with its disk or its NFS server,
 * and O_NONBLOCK does not prevent this. So a thread writes the lines, and their caller waits only
 * for a limited time.
 */
#ifndef REDISLOCK_BASE_FILE_QUEUE_H
#define REDISLOCK_BASE_FILE_QUEUE_H

#include <stdatomic.h>

#include "base/text.h"

/* Call this before the first line is added. */
void file_queue_open(void);

/*
 * Adds a line of at most 4096 bytes. If the queue is full, or the write fails later, `weight` is
 * added to `*missing`.
 *
 * Waits until the line is written, so that it keeps its order with the lines of other processes.
 * But all calls for a file together wait at most half a second for one hang. Only if no thread can
 * be started, the caller writes the line itself, however long that takes.
 */
void file_queue_add(int fd, const struct text *line, atomic_int *missing, int weight);

/* Waits without a limit until all lines are written. No other thread may add lines any more. */
void file_queue_close(void);

#endif
