/*
 * Reads the clocks, waits for deadlines, and computes the delays between attempts.
 */
#include "base/clock.h"

#include <limits.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "base/secret.h"

#define DELAY_MAX_MS   1000
#define ATTEMPT_MAX_MS 8000

static int64_t read_ms(clockid_t clock)
{
    struct timespec now;
    (void)clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int64_t clock_boot_ms(void)
{
    return read_ms(CLOCK_BOOTTIME);
}

int64_t clock_wall_ms(void)
{
    return read_ms(CLOCK_REALTIME);
}

int64_t clock_min(int64_t a_ms, int64_t b_ms)
{
    return a_ms < b_ms ? a_ms : b_ms;
}

int64_t clock_max(int64_t a_ms, int64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

int clock_timer_open(int64_t at_ms)
{
    int timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    if (timer >= 0 && at_ms != CLOCK_NEVER)
        clock_timer_set(timer, at_ms);
    return timer;
}

void clock_timer_set(int timer, int64_t at_ms)
{
    struct itimerspec when = {{0, 0}, {0, 0}};
    if (at_ms != CLOCK_NEVER) {
        int64_t at = at_ms > 0 ? at_ms : 1; /* 0 would stop the timer */
        when.it_value.tv_sec = (time_t)(at / 1000);
        when.it_value.tv_nsec = (long)(at % 1000) * 1000000;
    }
    (void)timerfd_settime(timer, TFD_TIMER_ABSTIME, &when, NULL);
}

bool clock_timer_take_expiry(int timer)
{
    uint64_t expirations;
    return read(timer, &expirations, sizeof(expirations)) == (ssize_t)sizeof(expirations);
}

int clock_poll_timeout(int64_t at_ms)
{
    if (at_ms == CLOCK_NEVER)
        return -1;
    int64_t left = at_ms - clock_boot_ms();
    if (left <= 0)
        return 0;
    return left > INT_MAX ? INT_MAX : (int)left;
}

struct deadline deadline_sooner(struct deadline deadline, int64_t at_ms)
{
    if (at_ms < deadline.at_ms)
        deadline.at_ms = at_ms;
    return deadline;
}

enum failure deadline_wait(int fd, short events, const struct deadline *deadline)
{
    struct pollfd waits[2] = {[1] = {fd, events, 0}};
    return deadline_poll(waits, 2, deadline);
}

enum failure deadline_poll(struct pollfd *waits, nfds_t count, const struct deadline *deadline)
{
    waits[0] = (struct pollfd){deadline->wake_fd, POLLIN, 0};
    for (;;) {
        int ready = poll(waits, count, clock_poll_timeout(deadline->at_ms));
        if (ready > 0 && waits[0].revents != 0)
            return FAILURE_INTERRUPTED;
        if (ready > 0)
            return NO_FAILURE;
        /* poll(2) can return early, because of a signal or because its clock is rounded */
        if (deadline->at_ms != CLOCK_NEVER && clock_boot_ms() >= deadline->at_ms)
            return FAILURE_LATE;
    }
}

int64_t clock_jitter(int64_t ms)
{
    int64_t span = ms * 2 * CLOCK_JITTER_PERCENT / 100;
    return ms - span / 2 + random_below((uint32_t)span + 1);
}

struct deadline backoff_begin_attempt(struct backoff *backoff, int64_t least_ms,
                                      const struct deadline *deadline)
{
    int64_t now = clock_boot_ms();
    if (backoff->until_ms != 0 && now >= backoff->until_ms)
        backoff->attempt_ms = clock_min(2 * backoff->attempt_ms, ATTEMPT_MAX_MS);
    backoff->until_ms = now + (backoff->attempt_ms > least_ms ? backoff->attempt_ms : least_ms);
    return deadline_sooner(*deadline, backoff->until_ms);
}

enum failure backoff_wait(struct backoff *backoff, const struct deadline *deadline)
{
    int64_t until = clock_boot_ms() + clock_jitter(backoff->delay_ms);
    struct deadline wait = deadline_sooner(*deadline, until);
    enum failure result = deadline_wait(-1, 0, &wait);
    backoff->delay_ms = clock_min(2 * backoff->delay_ms, DELAY_MAX_MS);
    if (result == FAILURE_LATE && wait.at_ms == until && until < deadline->at_ms)
        return NO_FAILURE;
    return result;
}
