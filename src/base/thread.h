/* Starts the threads of redislock. */
#ifndef REDISLOCK_BASE_THREAD_H
#define REDISLOCK_BASE_THREAD_H

#include <pthread.h>

/*
 * As pthread_create(3), with a stack of 256 KiB. The thread blocks signals, so that only the main
 * thread takes them. Returns 0 or an error number.
 */
int thread_start(pthread_t *thread, void *(*run)(void *), void *argument);

#endif
