/* Opens sessions for unit tests. While one is open, stderr leads to a file. */
#include "session_fixture.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lock/retry.h"

static int saved_stderr;

static void capture_messages(void)
{
    int file = memfd_create("messages", MFD_CLOEXEC);
    saved_stderr = dup(STDERR_FILENO);
    if (file < 0 || saved_stderr < 0 || dup2(file, STDERR_FILENO) < 0)
        abort();
    close(file);
}

struct lock_functions *session_fixture_open(struct session *session, const char *const *arguments)
{
    static struct lock_functions functions;
    char url[160];
    sigset_t mask;
    (void)snprintf(url, sizeof(url), "REDISLOCK_URL=unix://%s", in_folder("no-server"));
    const struct config *config = takes(arguments, WORDS(url), "");
    sigprocmask(SIG_SETMASK, NULL, &mask);
    if (session_open(session, config, getpid(), "true") != STATUS_OK)
        abort();
    sigprocmask(SIG_SETMASK, &mask, NULL); /* so that ^C and TERM can end the test */
    (void)signal(SIGCHLD, SIG_DFL);        /* fixture_end waits for a child */
    capture_messages();
    functions = *session->lock->functions;
    session->lock->functions = &functions;
    return &functions;
}

struct lock_functions *session_fixture_hold(struct session *session, const char *const *arguments)
{
    struct lock_functions *functions = session_fixture_open(session, arguments);
    session->locked = true;
    session->lock->confirmed_ms = clock_boot_ms();
    return functions;
}

const char *session_fixture_close(struct session *session)
{
    static char messages[4096];
    ssize_t length = pread(STDERR_FILENO, messages, sizeof(messages) - 1, 0);
    if (length < 0 || dup2(saved_stderr, STDERR_FILENO) < 0)
        abort();
    messages[length] = '\0';
    close(saved_stderr);
    session_close(session);
    return messages;
}

enum lock_result attempt_succeeds(struct lock *lock)
{
    lock->confirmed_ms = clock_boot_ms();
    return LOCK_OK;
}

enum lock_result attempt_fails(struct lock *lock)
{
    return retry_note_failure(lock, FAILURE_UNREACHABLE, "connection refused");
}

enum lock_result attempt_times_out(struct lock *lock, const struct deadline *deadline)
{
    return retry_note_failure(lock, deadline_wait(-1, 0, deadline), "no answer in time");
}
