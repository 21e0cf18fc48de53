/* Computes when to renew a lock and when to stop its job. These functions do not read a clock. */
#include "lock/lease.h"

#include "base/clock.h"

#define DRIFT_DIVISOR  100 /* 1 % */
#define ROUNDING_MS    10
#define RESERVE_MAX_MS 500
#define GRACE_MAX_MS   10000
#define ATTEMPT_MIN_MS 50
#define ATTEMPT_MAX_MS 2000

struct lease lease_make(int64_t ttl_ms, int64_t grace_ms)
{
    struct lease lease = {.ttl_ms = ttl_ms};
    lease.grace_ms = grace_ms >= 0 ? grace_ms : clock_min(GRACE_MAX_MS, ttl_ms / 4);
    lease.reserve_ms = clock_min(RESERVE_MAX_MS, ttl_ms / 10);
    lease.attempt_ms = clock_min(ATTEMPT_MAX_MS, ttl_ms / 10);
    if (lease.attempt_ms < ATTEMPT_MIN_MS)
        lease.attempt_ms = ATTEMPT_MIN_MS;
    return lease;
}

int64_t lease_least_ttl(int64_t grace_ms)
{
    int64_t too_short_ms = 0;
    int64_t enough_ms = 2 * (grace_ms >= 0 ? grace_ms : GRACE_MAX_MS) + 5 * ATTEMPT_MAX_MS;
    while (enough_ms - too_short_ms > 1) {
        int64_t middle_ms = too_short_ms + (enough_ms - too_short_ms) / 2;
        struct lease lease = lease_make(middle_ms, grace_ms);
        if (lease_renew_at(&lease, 0) + 2 * lease.attempt_ms <= lease_stop_at(&lease, 0))
            enough_ms = middle_ms;
        else
            too_short_ms = middle_ms;
    }
    return enough_ms;
}

int64_t lease_valid_until(const struct lease *lease, int64_t confirmed_ms)
{
    return confirmed_ms + lease->ttl_ms - (lease->ttl_ms + DRIFT_DIVISOR - 1) / DRIFT_DIVISOR -
           ROUNDING_MS;
}

int64_t lease_kill_at(const struct lease *lease, int64_t confirmed_ms)
{
    return lease_valid_until(lease, confirmed_ms) - lease->reserve_ms;
}

int64_t lease_stop_at(const struct lease *lease, int64_t confirmed_ms)
{
    return lease_kill_at(lease, confirmed_ms) - lease->grace_ms;
}

int64_t lease_renew_at(const struct lease *lease, int64_t confirmed_ms)
{
    return confirmed_ms + lease->ttl_ms / 3;
}

int64_t lease_attempt_limit(int64_t left_ms, int timeouts)
{
    int64_t limit_ms = ATTEMPT_MAX_MS << clock_min(timeouts, 4);
    if (left_ms <= 0) /* too late, but with --on-lost=warn the job goes on */
        return limit_ms;
    /* a second attempt must be possible, because the connection may be dead */
    limit_ms = clock_min(limit_ms, timeouts == 0 ? left_ms / 2 : left_ms);
    return limit_ms > ATTEMPT_MIN_MS ? limit_ms : ATTEMPT_MIN_MS;
}
