/*
 * Detects a run that would wait for the lock of the job that has started it. The variables of the
 * job identify its holder. Without them, as with --attach or after `env -i`, the PID in the lock
 * does.
 */
#include "command/nesting.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/value.h"
#include "job/ancestors.h"
#include "job/nested.h"
#include "job/process.h"

#define CHECK_MS  1000
#define DETACH_MS 500 /* the parent process in `setsid -f` can be slower than its child */
#define AGAIN_MS  10

/* Returns the fencing token that the environment contains for this lock, or 0. */
static int64_t inherited_fence(const struct lock *lock)
{
    const char *key = getenv("REDISLOCK_LOCK_KEY");
    const char *fence = getenv("REDISLOCK_FENCE");
    return key != NULL && fence != NULL && strcmp(key, lock->key) == 0 ? strtoll(fence, NULL, 10)
                                                                       : 0;
}

/* Returns false in a container, because another one may use the same PIDs and host name. */
static bool is_local_process(const struct holder *holder)
{
    if (!holder_is_on_this_host(holder) || !process_is_on_host())
        return false;
    char name[64];
    struct process process;
    process_read_name((pid_t)holder->pid, name, sizeof(name));
    return strcmp(name, holder->stored_command) == 0 ||
           (process_read((pid_t)holder->pid, &process) && nested_is_redislock(&process));
}

/*
 * Reading /proc makes a skipped run a quarter slower. That is too much if the result is unlikely,
 * and would only add an explanation to the message.
 */
static bool is_worth_searching(const struct holder *holder, const struct config *config)
{
    return config->wait_ms != 0 || config->quiet_for_ms > 0 || config->verbose ||
           holder->pid == getppid();
}

static enum ancestor find_holder(pid_t holder, int64_t until_ms)
{
    enum ancestor found = ancestors_find_holder(holder);
    while (found == ANCESTOR_WAITS && clock_boot_ms() < until_ms) {
        poll(NULL, 0, AGAIN_MS);
        found = ancestors_find_holder(holder);
    }
    return found;
}

static bool detect_by_fence(struct lock *lock, int64_t fence, int64_t until_ms)
{
    bool is_blocker = lock->blocker.holder.fence == fence;
    if (!is_blocker && lock->blocker.holder.kind != HOLDER_SHARED)
        return false;
    enum ancestor found = find_holder(0, until_ms);
    if (found == ANCESTOR_DETACHED)
        return false;
    if (found == ANCESTOR_WAITS && is_blocker)
        return true;
    /* The job is one of several holders, is outside of this container, or has just ended. */
    const struct deadline deadline = {clock_boot_ms() + CHECK_MS, -1};
    return lock_check(lock, fence, &deadline) == LOCK_OK;
}

bool nesting_detect_deadlock(struct lock *lock, const struct config *config)
{
    const struct holder *holder = &lock->blocker.holder;
    /* another slot may become free */
    if (config->slots > 1 || (holder->kind != HOLDER_HELD && holder->kind != HOLDER_SHARED))
        return false;
    int64_t until_ms =
        clock_boot_ms() +
        (config->wait_ms == DURATION_INFINITE ? DETACH_MS : clock_min(config->wait_ms, DETACH_MS));
    int64_t fence = inherited_fence(lock);
    if (fence > 0 && detect_by_fence(lock, fence, until_ms))
        return true;
    return holder->pid > 0 && is_worth_searching(holder, config) && is_local_process(holder) &&
           find_holder((pid_t)holder->pid, until_ms) == ANCESTOR_WAITS;
}
