/*
 * stderr has a queue of its own, so that it still works if only the other file hangs. The thread of
 * a queue exists only while there are lines, because it counts against the job's limit of processes.
 */
#include "base/file_queue.h"

#include <limits.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/thread.h"

#define SECOND_NS 1000000000L
#define WAIT_NS   (SECOND_NS / 2)
#define LINES_MAX 64 /* enough for the renewals during a short hang, and for the lines of a stop */

struct line {
    int fd;
    atomic_int *missing;
    int weight;
    size_t length;
    char text[PIPE_BUF];
};

struct queue {
    size_t count; /* becomes 0 only when all lines are written; until then, a thread is writing */
    struct timespec overdue_at; /* callers wait for the present thread until then */
    pthread_t thread;
    bool needs_join;
    struct line lines[LINES_MAX];
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* for all of these variables */
static pthread_cond_t emptied;
static struct queue for_stderr;
static struct queue for_other;

static void *write_lines(void *argument)
{
    struct queue *queue = argument;
    pthread_mutex_lock(&mutex);
    for (size_t i = 0; i < queue->count; i++) {
        const struct line *line = &queue->lines[i];
        pthread_mutex_unlock(&mutex);
        if (!descriptor_write_line(line->fd, line->text, line->length, 0))
            atomic_fetch_add(line->missing, line->weight);
        pthread_mutex_lock(&mutex);
    }
    queue->count = 0;
    pthread_cond_broadcast(&emptied);
    pthread_mutex_unlock(&mutex);
    return NULL;
}

static void join_thread(struct queue *queue)
{
    if (queue->needs_join)
        pthread_join(queue->thread, NULL);
    queue->needs_join = false;
}

/* Call this with the mutex. */
static void start_writing(struct queue *queue)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    queue->overdue_at.tv_sec = now.tv_sec + (now.tv_nsec + WAIT_NS) / SECOND_NS;
    queue->overdue_at.tv_nsec = (now.tv_nsec + WAIT_NS) % SECOND_NS;
    join_thread(queue);
    queue->needs_join = thread_start(&queue->thread, write_lines, queue) == 0;
    if (queue->needs_join)
        return;
    pthread_mutex_unlock(&mutex);
    write_lines(queue);
    pthread_mutex_lock(&mutex);
}

void file_queue_add(int fd, const struct text *line, atomic_int *missing, int weight)
{
    struct queue *queue = fd == STDERR_FILENO ? &for_stderr : &for_other;
    pthread_mutex_lock(&mutex);
    if (queue->count < LINES_MAX) {
        struct line *copy = &queue->lines[queue->count++];
        *copy =
            (struct line){.fd = fd, .missing = missing, .weight = weight, .length = line->length};
        memcpy(copy->text, line->at, line->length);
    } else {
        atomic_fetch_add(missing, weight);
    }
    if (queue->count == 1) /* it was empty */
        start_writing(queue);
    const struct timespec until = queue->overdue_at;
    while (queue->count > 0 && pthread_cond_timedwait(&emptied, &mutex, &until) == 0)
        continue;
    pthread_mutex_unlock(&mutex);
}

void file_queue_open(void)
{
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC); /* the time of day can be set back */
    pthread_cond_init(&emptied, &attributes);
    pthread_condattr_destroy(&attributes);
}

void file_queue_close(void)
{
    join_thread(&for_other);
    join_thread(&for_stderr);
}
