/* What the results of the single servers mean for a quorum. */
#include "check.h"
#include "lock/votes.h"

#define NONE (-1)

/* The tests describe each server with one letter. */
static const struct {
    char letter;
    enum lock_result result;
    enum failure failure;
    enum holder_kind kind;
} servers[] = {
    {'+', .result = LOCK_OK},
    {'j', .result = LOCK_OK}, /* in STATE_REJOINED */
    {'a', LOCK_HELD, .kind = HOLDER_HELD},
    {'b', LOCK_HELD, .kind = HOLDER_HELD}, /* by another run */
    {'r', LOCK_HELD, .kind = HOLDER_RESIDUE},
    {'D', .result = LOCK_DONE},
    {'E', .result = LOCK_EXHAUSTED},
    {'S', .result = LOCK_OTHER_SLOTS},
    {'H', .result = LOCK_HEAD_START},
    {'-', .result = LOCK_DELETED},
    {'N', .result = LOCK_NEVER_HELD},
    {'R', .result = LOCK_SUCCESS_REJECTED},
    {'T', .result = LOCK_TAKEN},
    {'?', LOCK_UNAVAILABLE, .failure = FAILURE_LATE},
    {'L', LOCK_UNAVAILABLE, .failure = FAILURE_LOGIN_EXPIRED},
    {'F', LOCK_FAILED, .failure = FAILURE_DENIED},
    {'W', LOCK_FAILED, .failure = FAILURE_NOT_A_LOCK},
    {'I', LOCK_FAILED, .failure = FAILURE_INTERRUPTED},
};

static struct lock locks[LOCK_SERVERS_MAX];
static struct voters voters;

static const struct voters *votes(const char *letters)
{
    voters.count = (int)strlen(letters);
    for (int i = 0; i < voters.count; i++) {
        size_t row = 0;
        while (servers[row].letter != letters[i])
            row++;
        locks[i] = (struct lock){
            .state = letters[i] == 'j' ? STATE_REJOINED : STATE_HELD,
            .failure = servers[row].failure,
            .blocker.holder = {.kind = servers[row].kind, .pid = (int64_t)row},
        };
        voters.all[i] = (struct voter){.lock = &locks[i], .result = servers[row].result};
    }
    return &voters;
}

static int index_of(const struct voter *voter)
{
    return voter != NULL ? (int)(voter - voters.all) : NONE;
}

static void test_majority(void)
{
    CHECK(votes_grant_lock(votes("+a+")), "two of three servers grant the lock");
    CHECK(!votes_grant_lock(votes("+??")), "silent servers do not make the majority smaller");
    CHECK(!votes_grant_lock(votes("++aa")), "half of the servers are not a majority");
    CHECK(!votes_grant_lock(votes("++D")), "one record of a success outweighs a majority");
    CHECK(!votes_grant_lock(votes("++E")), "so does one record of the last attempt");
    CHECK(!votes_have_majority(votes("+j?")), "a server that has just rejoined has no vote");
    CHECK(!votes_are_too_few(votes("+-?")), "a missing key is an answer");
    CHECK(votes_are_too_few(votes("+F?")), "lasting and temporary failures add up");
    CHECK_INT(index_of(votes_find_broken(votes("+F?"))), 2, "the temporary failure is reported");
    CHECK(votes_are_interrupted(votes("++I")), "one server is enough to report a signal");
    CHECK(!votes_are_interrupted(votes("+F?")), "other failures are not signals");
}

static void test_granted_values(void)
{
    static const int64_t values[] = {5, 7, 3, 6, 9, 1};
    votes("++++a?");
    for (int i = 0; i < voters.count; i++)
        locks[i].fence = locks[i].confirmed_ms = locks[i].attempt.number = values[i];
    CHECK_INT(votes_largest_fence(&voters), 7, "the largest granted fencing token counts");
    CHECK_INT(votes_latest_attempt(&voters).number, 7, "the latest granted attempt counts");
    CHECK_INT(votes_confirmed_ms(&voters), 3, "the lease starts with the first granted request");
}

static int refusal(const char *letters)
{
    return index_of(votes_find_refusal(votes(letters)));
}

static void test_refusals(void)
{
    CHECK_INT(refusal("?D?"), 1, "a job is done even if only one server answers");
    CHECK_INT(refusal("?a?"), NONE, "a refusal by a minority decides nothing");
    CHECK_INT(refusal("?H?"), NONE, "a head start does not begin without a majority");
    CHECK_INT(refusal("aH?"), 1, "a head start comes before a refusal");
    CHECK_INT(refusal("Hbb"), 1, "a holder with a majority needs no head start");
    CHECK_INT(refusal("+a?"), 1, "the lock is held if the votes are split");
    CHECK_INT(refusal("abb"), 1, "the holder with most servers is reported");
    CHECK_INT(refusal("Ea?"), 1, "the last attempt may still be running");
    CHECK_INT(refusal("rE?"), 1, "the minimum hold time of the last attempt does not matter");
    CHECK_INT(refusal("+F?"), NONE, "a minority that has failed for good allows another round");
    CHECK_INT(refusal("+SF"), 2, "a majority that has failed for good does not");
    CHECK_INT(refusal("+SS"), 1, "a majority with other slots is reported");
    CHECK_INT(refusal("F+L"), 2, "an expired login is reported if the majority depends on it");

    votes("aaa");
    locks[1].blocker.age_ms = 1000;
    CHECK_INT(index_of(votes_find_held(&voters)), 1, "a holder is reported with its largest age");
    locks[2].blocker.holder.stored_host[0] = 'x';
    CHECK_INT(votes_count_held_by(&voters, &locks[0].blocker.holder), 2,
              "the same process ID on another host is another run");
}

static int loss(const char *letters)
{
    return index_of(votes_find_lost(votes(letters)));
}

static void test_losses(void)
{
    CHECK_INT(loss("?-?"), NONE, "the lock is not lost while a majority may have it");
    CHECK_INT(loss("+-N"), 1, "a server that never had the lock counts as lost");
    CHECK_INT(loss("+RW"), 1, "so do a rejected success and a key of another type");
    CHECK_INT(loss("-T-"), 1, "the new holder is reported");
    CHECK_INT(loss("++--"), 2, "the lock is lost with half of the servers");
}

static void test_pauses(void)
{
    votes("+r?");
    locks[0].seen_pause.lost_until_ms = locks[1].seen_pause.until_ms = 5000;
    CHECK(!votes_lack_pause(&voters), "a silent server may still have the pause");
    voters.all[2].result = LOCK_OK;
    CHECK(votes_lack_pause(&voters), "a pause on a minority is over");
    CHECK_INT(votes_lost_pause_until(&voters), 5000, "the loss on one server can be the cause");
    locks[2].seen_pause.has_ended = true;
    CHECK_INT(votes_lost_pause_until(&voters), 0, "but not if --resume has reached another one");
}

int main(void)
{
    test_majority();
    test_granted_values();
    test_refusals();
    test_losses();
    test_pauses();
    return check_done();
}
