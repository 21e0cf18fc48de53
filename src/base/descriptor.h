/*
 * Descriptors, and writes that do not wait for a reader.
 */
#ifndef REDISLOCK_BASE_DESCRIPTOR_H
#define REDISLOCK_BASE_DESCRIPTOR_H

#include <stdbool.h>
#include <stddef.h>

/*
 * Opens the descriptors 0, 1 and 2 if the caller has closed them. Otherwise the connection to the
 * server could get one of these numbers, and messages would be written into it. Reading and writing
 * still fail with EBADF, and a program that redislock starts finds them closed. Call this before
 * anything stays open.
 */
void descriptor_fill_standard(void);

/*
 * Writes a line of at most 4096 bytes, all of it or nothing. Waits up to `wait_ms` for a full pipe
 * or a stopped terminal. Returns false if the line was not written. With `wait_ms` 0 it does not
 * wait for a reader, although `fd` belongs to the caller and does not have O_NONBLOCK, because a
 * message must not delay a renewal or a signal. A regular file can still hang; see file_queue.h.
 */
bool descriptor_write_line(int fd, const char *line, size_t length, int wait_ms);

/*
 * Return true for a regular file, or for a terminal. Unlike fstat(2) and isatty(3), they do not hang
 * if the file's server does not answer.
 */
bool descriptor_is_file(int fd);
bool descriptor_is_terminal(int fd);

/* Closes `fd` unless it is -1, and does not change errno. */
void descriptor_close(int fd);

/*
 * Returns a number that is larger than every open descriptor. The limit of the system can be a
 * billion, and a loop up to it takes a minute. Does not use malloc.
 */
int descriptor_end(void);

#endif
