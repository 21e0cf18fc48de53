/* How long a waiter waits for a holder whose key is missing. */
#include "base/clock.h"
#include "check.h"
#include "lock/missing_holder.h"

#define TTL_MS 600000

/* The key had half of its TTL left at the time 0, and is missing at these times. */
static bool waits_another_ttl(int64_t own_ms, int64_t server_ms)
{
    const struct holder holder = {.kind = HOLDER_HELD, .fence = 7, .ttl_ms = TTL_MS};
    struct missing_holder missing = {.saw_outage = false};
    missing_holder_note_seen(&missing, &holder, 0, TTL_MS / 2, clock_boot_ms() - own_ms, 0);
    missing_holder_note_not_found(&missing, server_ms);
    return missing_holder_left_ms(&missing) > TTL_MS / 2;
}

static void test_head_start(void)
{
    struct missing_holder missing = {.saw_outage = false};
    CHECK_INT(missing_holder_head_start_ms(&missing, TTL_MS, true), 0, "no outage, no head start");
    missing_holder_note_outage(&missing, clock_boot_ms());
    int64_t usual_ms = missing_holder_head_start_ms(&missing, TTL_MS, false);
    int64_t once_ms = missing_holder_head_start_ms(&missing, TTL_MS, true);
    CHECK(usual_ms > 0 && usual_ms <= 1000, "after an outage, a holder gets up to a second");
    CHECK(once_ms > 1000 && once_ms < 4000, "it gets a few seconds to report a success");
    missing_holder_end_attempt(&missing, false);
    CHECK(missing_holder_head_start_ms(&missing, TTL_MS, false) > 0, "a failure does not end it");
    missing_holder_end_attempt(&missing, true);
    CHECK_INT(missing_holder_head_start_ms(&missing, TTL_MS, false), 0, "an answer ends it");
    CHECK(missing_holder_yields_to(1999) == YIELD_TO_LISTENING, "a listener gets 2 s");
    CHECK(missing_holder_yields_to(2000) == YIELD_TO_RESTORING, "a restore gets more time");
    CHECK(missing_holder_yields_to(5000) == YIELD_TO_NOBODY, "the delay has an end");
}

int main(void)
{
    test_head_start();
    CHECK(waits_another_ttl(1000, 1000), "a key that is missing early may have been renewed");
    CHECK(waits_another_ttl(1000, TTL_MS), "also if the server's clock was set forward");
    CHECK(waits_another_ttl(TTL_MS, 1000), "also if the reply was slow");
    CHECK(!waits_another_ttl(TTL_MS / 2, TTL_MS / 2), "a key that has expired delays nobody");
    return check_done();
}
