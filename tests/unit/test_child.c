/*
 * The environment of the command, and the signals that ask a program to end.
 */
#include "job/child.h"

#include <stdlib.h>

#include "check.h"

static const char *value_of(char *const *entries, const char *name)
{
    const char *value = NULL;
    for (size_t i = 0; entries[i] != NULL; i++)
        if (strncmp(entries[i], name, strlen(name)) == 0 && entries[i][strlen(name)] == '=')
            value = entries[i] + strlen(name) + 1;
    return value;
}

static size_t count(char *const *entries)
{
    size_t n = 0;
    while (entries[n] != NULL)
        n++;
    return n;
}

static void test_environment(void)
{
    char path[] = "PATH=/bin";
    char outer_name[] = "REDISLOCK_NAME=outer";
    char outer_slot[] = "REDISLOCK_SLOT=2";
    char similar[] = "REDISLOCK_NAMES=kept";
    char *caller[] = {path, outer_name, outer_slot, similar, NULL};
    struct child_environment environment = child_environment_make(caller, "job", "lock:job", 17, 0);
    CHECK_STRING(value_of(environment.entries, "PATH"), "/bin", "the caller's variables are kept");
    CHECK_STRING(value_of(environment.entries, "REDISLOCK_NAMES"), "kept",
                 "a longer name is another variable");
    CHECK_STRING(value_of(environment.entries, "REDISLOCK_NAME"), "job",
                 "the name of an outer run is replaced");
    CHECK_STRING(value_of(environment.entries, "REDISLOCK_LOCK_KEY"), "lock:job", "the key");
    CHECK_STRING(value_of(environment.entries, "REDISLOCK_FENCE"), "17", "the fencing token");
    CHECK_STRING(value_of(environment.entries, "REDISLOCK_SLOT"), NULL,
                 "the slot of an outer run is removed");
    CHECK_INT(count(environment.added), 3, "the variables of this run are the last");
    free(environment.entries);

    environment = child_environment_make(caller, "job", NULL, 0, 0);
    CHECK_INT(count(environment.added), 1, "without a lock, only the name is added");
    free(environment.entries);
}

static void test_fatal_signals(void)
{
    struct signals signals;
    signal(SIGHUP, SIG_IGN);
    CHECK(signals_open(&signals), "the signals are blocked");
    CHECK_INT(sigismember(&signals.fatal, SIGTERM), 1, "TERM asks a program to end");
    CHECK_INT(sigismember(&signals.fatal, SIGXCPU), 1, "so does XCPU");
    CHECK_INT(sigismember(&signals.fatal, SIGRTMAX), 1, "so does a real-time signal");
    CHECK_INT(sigismember(&signals.fatal, SIGUSR1), 0, "USR1 does not, because it is forwarded");
    CHECK_INT(sigismember(&signals.fatal, SIGHUP), 0, "an ignored signal does not");
    CHECK(!signals_fatal_is_pending(&signals), "no signal is pending at first");
    raise(SIGUSR1);
    CHECK(!signals_fatal_is_pending(&signals), "a pending USR1 does not count");
    raise(SIGRTMIN + 3);
    CHECK(signals_fatal_is_pending(&signals), "a pending real-time signal counts");
}

int main(void)
{
    test_environment();
    test_fatal_signals();
    return check_done();
}
