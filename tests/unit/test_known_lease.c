/* What a waiter assumes about the lease of the holder after an outage, or if it finds old data. */
#include "check.h"
#include "lock/missing_holder.h"
#include "simulated_time.h"

#define TTL_MS  MINUTE_MS
#define LEFT_MS (45 * SECOND_MS)
#define FENCE   7

static void see(struct missing_holder *waiter, enum holder_kind kind, int64_t fence,
                int64_t left_ms)
{
    const struct holder holder = {.kind = kind, .fence = fence, .ttl_ms = TTL_MS};
    missing_holder_note_seen(waiter, &holder, 0, left_ms, simulated_ms, simulated_ms);
}

static struct missing_holder waiter_that_saw_holder(void)
{
    struct missing_holder waiter = {.saw_outage = false};
    see(&waiter, HOLDER_HELD, FENCE, LEFT_MS);
    return waiter;
}

static void test_outages(void)
{
    struct missing_holder waiter = waiter_that_saw_holder();
    simulated_ms += LEFT_MS - 1;
    missing_holder_note_outage(&waiter, simulated_ms);
    CHECK_INT(missing_holder_left_ms(&waiter), TTL_MS, "a holder may renew just before an outage");
    simulated_ms += TTL_MS / 2;
    missing_holder_note_outage(&waiter, simulated_ms);
    CHECK_INT(missing_holder_left_ms(&waiter), TTL_MS / 2, "but not during the outage");
    simulated_ms += TTL_MS / 2;
    missing_holder_note_outage(&waiter, simulated_ms);
    CHECK_INT(missing_holder_left_ms(&waiter), 0, "after a whole TTL, the waiter takes over");

    waiter = waiter_that_saw_holder();
    simulated_ms += LEFT_MS + 1;
    missing_holder_note_outage(&waiter, simulated_ms);
    CHECK_INT(missing_holder_left_ms(&waiter), 0, "an outage does not prolong an expired lease");

    waiter = waiter_that_saw_holder();
    const int64_t sent_ms = simulated_ms + LEFT_MS - 1;
    simulated_ms += LEFT_MS + SECOND_MS;
    missing_holder_note_outage(&waiter, sent_ms);
    CHECK(simulated_ms + missing_holder_left_ms(&waiter) >= sent_ms + TTL_MS,
          "an outage counts from its start, even if a request hangs beyond the known lease");
}

static void test_later_replies(void)
{
    static const struct {
        enum holder_kind kind;
        int64_t fence;
        int64_t left_ms;
        int64_t lease_ms;
        const char *fact;
    } cases[] = {
        {HOLDER_HELD, FENCE, TTL_MS, TTL_MS, "a renewal prolongs the lease"},
        {HOLDER_HELD, FENCE, HOUR_MS, TTL_MS, "--min-hold does not count"},
        {HOLDER_HELD, FENCE, SECOND_MS, LEFT_MS, "a snapshot without the last renewal is ignored"},
        {HOLDER_HELD, FENCE - 1, SECOND_MS, LEFT_MS, "so is a snapshot with an earlier holder"},
        {HOLDER_HELD, FENCE + 1, SECOND_MS, SECOND_MS, "a later holder has its own lease"},
        {HOLDER_HELD, FENCE, -1, 0, "a key without an expiry has no lease"},
        {HOLDER_OTHER_PROGRAM, 0, TTL_MS, 0, "another program releases by deleting its key"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct missing_holder waiter = waiter_that_saw_holder();
        see(&waiter, cases[i].kind, cases[i].fence, cases[i].left_ms);
        CHECK_INT(missing_holder_left_ms(&waiter), cases[i].lease_ms, "%s", cases[i].fact);
    }

    struct missing_holder waiter = waiter_that_saw_holder();
    simulated_ms += LEFT_MS;
    see(&waiter, HOLDER_HELD, FENCE - 1, TTL_MS);
    CHECK_INT(missing_holder_left_ms(&waiter), TTL_MS, "after the lease, any holder counts");
}

int main(void)
{
    test_outages();
    test_later_replies();
    return check_done();
}
