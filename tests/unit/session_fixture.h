/*
 * A session without a server. The test replaces the single attempts of its lock, and observes what
 * lock/lock.c and command/ do with their results. Use it between fixture_begin and fixture_end.
 */
#ifndef REDISLOCK_TESTS_UNIT_SESSION_FIXTURE_H
#define REDISLOCK_TESTS_UNIT_SESSION_FIXTURE_H

#include "command/session.h"
#include "config_fixture.h"

/* Opens a session with this command line. Returns the functions of its lock, to replace some. */
struct lock_functions *session_fixture_open(struct session *session, const char *const *arguments);

/* The same, but the lock has just been acquired. */
struct lock_functions *session_fixture_hold(struct session *session, const char *const *arguments);

/* Closes the session, and returns its messages. They are valid until the next call. */
const char *session_fixture_close(struct session *session);

/* Results of an attempt: a success, a failure at once, and no reply until the deadline. */
enum lock_result attempt_succeeds(struct lock *lock);
enum lock_result attempt_fails(struct lock *lock);
enum lock_result attempt_times_out(struct lock *lock, const struct deadline *deadline);

#endif
