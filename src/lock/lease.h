/*
 * When to renew a lock, and when its job must stop.
 *
 * A lease starts at t, the time just before we sent the last request that the server has confirmed.
 * The key exists for at least the TTL T after that, by the server's clock. So with these times, no
 * process of the job is running when the key can expire:
 *
 *     renewal          t + T/3
 *     valid until  V = t + 0.99 T - 10 ms    one clock may run 1% faster
 *     KILL at      K = V - min(0.5 s, T/10)  time for KILL to take effect
 *     TERM at      K - G                     G = --kill-after, or min(10 s, T/4): time to end
 *
 * All times are in milliseconds of clock_boot_ms.
 */
#ifndef REDISLOCK_LOCK_LEASE_H
#define REDISLOCK_LOCK_LEASE_H

#include <stdint.h>

struct lease {
    int64_t ttl_ms;     /* T */
    int64_t grace_ms;   /* G */
    int64_t reserve_ms; /* V - K */
    int64_t attempt_ms; /* time to reserve for one request */
};

#define LEASE_GRACE_DEFAULT (-1)

/* Returns the shortest TTL that leaves time for two failed renewals before the job must stop. */
int64_t lease_least_ttl(int64_t grace_ms);

/* Makes a lease. The TTL must not be shorter than that. */
struct lease lease_make(int64_t ttl_ms, int64_t grace_ms);

/* `confirmed_ms` is t. */
int64_t lease_renew_at(const struct lease *lease, int64_t confirmed_ms);
int64_t lease_stop_at(const struct lease *lease, int64_t confirmed_ms); /* TERM */
int64_t lease_kill_at(const struct lease *lease, int64_t confirmed_ms); /* KILL */
int64_t lease_valid_until(const struct lease *lease, int64_t confirmed_ms);

/*
 * Returns the time limit of a renewal if the job must stop in `left_ms`, after `timeouts` attempts
 * have timed out. Each one doubles the limit, because the server may only be slow.
 */
int64_t lease_attempt_limit(int64_t left_ms, int timeouts);

/* The delay after a failed renewal. It is short, so that a holder returns before other runs. */
#define LEASE_RETRY_MS 100

#endif
