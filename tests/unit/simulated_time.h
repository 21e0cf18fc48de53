/*
 * Replaces the clocks, the timers and poll(2) of a unit test. Time passes only if the code waits,
 * and then it jumps to the end of the wait. So hours take milliseconds, also on a busy machine.
 *
 * Include this file only in the file with main(). Only one thread may use the time at once.
 */
#ifndef REDISLOCK_TESTS_UNIT_SIMULATED_TIME_H
#define REDISLOCK_TESTS_UNIT_SIMULATED_TIME_H

#include <poll.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"

#define SECOND_MS INT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)
#define HOUR_MS   (60 * MINUTE_MS)

#define SIMULATED_TIMERS 1024

/* The time of all clocks. A test may increase it. */
static _Atomic int64_t simulated_ms = 1000 * HOUR_MS;

/* The expiry of each timer, by its descriptor; 0: none. Stop a timer before you close it. */
static _Atomic int64_t simulated_timers_ms[SIMULATED_TIMERS];

static int64_t simulated_expiry_ms(int fd)
{
    bool is_set = fd >= 0 && fd < SIMULATED_TIMERS && simulated_timers_ms[fd] != 0;
    return is_set ? simulated_timers_ms[fd] : CLOCK_NEVER;
}

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    (void)clock_id;
    *tp = (struct timespec){.tv_sec = (time_t)(simulated_ms / 1000),
                            .tv_nsec = (long)(simulated_ms % 1000) * 1000000};
    return 0;
}

int timerfd_settime(int ufd, int flags, const struct itimerspec *utmr, struct itimerspec *otmr)
{
    (void)flags;
    (void)otmr;
    if (ufd < 0 || ufd >= SIMULATED_TIMERS)
        return -1;
    simulated_timers_ms[ufd] = utmr->it_value.tv_sec * SECOND_MS + utmr->it_value.tv_nsec / 1000000;
    return 0;
}

static int simulated_poll(struct pollfd *fds, nfds_t nfds, int timeout)
{
    int ready = ppoll(fds, nfds, &(struct timespec){.tv_sec = 0}, NULL);
    int64_t until_ms = timeout < 0 ? CLOCK_NEVER : simulated_ms + timeout;
    if (ready != 0)
        return ready;
    for (nfds_t i = 0; i < nfds; i++)
        until_ms = clock_min(until_ms, simulated_expiry_ms(fds[i].fd));
    if (until_ms == CLOCK_NEVER)
        return ppoll(fds, nfds, NULL, NULL);
    simulated_ms = clock_max(simulated_ms, until_ms);
    for (nfds_t i = 0; i < nfds; i++) {
        if (simulated_expiry_ms(fds[i].fd) <= simulated_ms) {
            fds[i].revents = POLLIN;
            ready++;
        }
    }
    return ready;
}

int poll(struct pollfd *fds, nfds_t nfds, int timeout)
{
    return simulated_poll(fds, nfds, timeout);
}

/* With _FORTIFY_SOURCE, the headers of glibc call this function instead of poll. */
int fortified_poll(struct pollfd *fds, nfds_t nfds, int timeout, size_t size) __asm__("__poll_chk");

int fortified_poll(struct pollfd *fds, nfds_t nfds, int timeout, size_t size)
{
    (void)size;
    return simulated_poll(fds, nfds, timeout);
}

/* Ends a test that waits for something that never happens. */
__attribute__((constructor)) static void limit_real_time(void)
{
    alarm(60);
}

#endif
