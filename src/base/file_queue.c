/*
 * The thread exists only while there are lines, because it counts against the job's limit of
 * processes.
 */
#include "base/file_queue.h"

#include <limits.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>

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

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* for all of these variables */
static pthread_cond_t emptied;
static struct line lines[LINES_MAX];
static size_t line_count; /* becomes 0 only when all lines are written */
static bool is_started;
static bool is_writing;
static struct timespec overdue_at; /* from then on, nobody waits for the present thread */
static pthread_t thread;
static bool needs_join;

static void *write_lines(void *unused)
{
    pthread_mutex_lock(&mutex);
    for (const struct line *line = lines; line < lines + line_count; line++) {
        pthread_mutex_unlock(&mutex);
        if (!descriptor_write_line(line->fd, line->text, line->length, 0))
            atomic_fetch_add(line->missing, line->weight);
        pthread_mutex_lock(&mutex);
    }
    line_count = 0;
    is_writing = false;
    pthread_cond_broadcast(&emptied);
    pthread_mutex_unlock(&mutex);
    return unused;
}

static void join_thread(void)
{
    if (needs_join)
        pthread_join(thread, NULL);
    needs_join = false;
}

/* This and the next function need the mutex. */
static void start_writing(void)
{
    is_writing = true;
    clock_gettime(CLOCK_MONOTONIC, &overdue_at);
    overdue_at.tv_sec += (overdue_at.tv_nsec + WAIT_NS) / SECOND_NS;
    overdue_at.tv_nsec = (overdue_at.tv_nsec + WAIT_NS) % SECOND_NS;
    join_thread();
    needs_join = thread_start(&thread, write_lines, NULL) == 0;
    if (needs_join)
        return;
    pthread_mutex_unlock(&mutex);
    write_lines(NULL);
    pthread_mutex_lock(&mutex);
}

static void write_and_wait(void)
{
    if (line_count > 0 && !is_writing)
        start_writing();
    const struct timespec until = overdue_at;
    while (is_writing && pthread_cond_timedwait(&emptied, &mutex, &until) == 0)
        continue;
}

void file_queue_add(int fd, const struct text *line, atomic_int *missing, int weight)
{
    pthread_mutex_lock(&mutex);
    if (line_count < LINES_MAX) {
        struct line *copy = &lines[line_count++];
        *copy =
            (struct line){.fd = fd, .missing = missing, .weight = weight, .length = line->length};
        memcpy(copy->text, line->at, line->length);
    } else {
        atomic_fetch_add(missing, weight);
    }
    if (is_started)
        write_and_wait();
    pthread_mutex_unlock(&mutex);
}

void file_queue_start(void)
{
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC); /* the time of day can be set back */
    pthread_cond_init(&emptied, &attributes);
    pthread_condattr_destroy(&attributes);
    pthread_mutex_lock(&mutex);
    is_started = true;
    write_and_wait();
    pthread_mutex_unlock(&mutex);
}

void file_queue_finish(void)
{
    join_thread();
}
