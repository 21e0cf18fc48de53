/* Constants that depend on each other, and that _Static_assert cannot compare. */
#include "check.h"
#include "cli/options.h"
#include "lock/holder.h"
#include "lock/lease.h"
#include "redis/primary.h"

int main(void)
{
    const struct lease shortest =
        lease_make(lease_least_ttl(LEASE_GRACE_DEFAULT), LEASE_GRACE_DEFAULT);
    CHECK(SENTINEL_TRUST_MS < lease_renew_at(&shortest, 0),
          "without --kill-after, each renewal asks the sentinels again");
    CHECK(options[OPTION_SLOTS].max <= HOLDER_SLOTS_MAX,
          "the value of a holder can name each slot");
    return check_done();
}
