/* A malformed reply to a script does not start, skip, prolong or stop a job. */
#include "check.h"
#include "lock/answer.h"
#include "session_fixture.h"

typedef enum lock_result reader(struct lock *lock, const struct reply *reply);

/* Reads a reply with `count` items: the word, and then nil. */
static bool is_nonsense(reader *read_reply, const char *word, size_t count)
{
    struct reply items[4] = {{.kind = REPLY_STRING, .bytes = word, .length = strlen(word)}};
    const struct reply reply = {.kind = REPLY_ARRAY, .items = items, .count = count};
    struct session session;
    (void)session_fixture_open(&session, WORDS(RUN));
    const enum lock_result result = read_reply(session.lock, &reply);
    const enum failure failure = session.lock->failure;
    (void)session_fixture_close(&session);
    return result == LOCK_FAILED && failure == FAILURE_NONSENSE;
}

int main(void)
{
    fixture_begin();
    CHECK(is_nonsense(answer_read_acquire, "OK", 2), "OK without a value does not start a job");
    CHECK(is_nonsense(answer_read_acquire, "DONE", 1), "DONE without details does not skip it");
    CHECK(is_nonsense(answer_read_acquire, "DONE", 4), "nor does DONE without a host");
    CHECK(is_nonsense(answer_read_acquire, "HELD", 1), "nor does HELD without details");
    CHECK(!is_nonsense(answer_read_ownership, "OK", 1), "OK is enough for a renewal");
    CHECK(is_nonsense(answer_read_ownership, "OK", 0), "an empty array is not");
    CHECK(is_nonsense(answer_read_ownership, "WHAT", 2), "an unknown word is not a lost lock");
    fixture_end();
    return check_done();
}
