/*
 * Starts the watchdog process with clone(CLONE_VM), so it shares redislock's memory. fork(2) would
 * copy the page tables, which is slower (docs/decisions/watchdog.md). The process also shares errno
 * with the main thread. So until the kill timer expires, it makes no system call that can fail.
 */
#include "job/watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/descriptor.h"

#define STACK_BYTES 65536

/* The process reads this at any time after watchdog_start has returned. */
static struct {
    struct watchdog_plan plan;
    pid_t redislock;
    int pipe_end;
} shared;

static void close_between(int first, int last)
{
    /* __NR_ is from the kernel's headers; glibc 2.31 does not have SYS_close_range */
    if (syscall(__NR_close_range, first, last, 0) == 0)
        return;
    int end = descriptor_end();
    for (int fd = first; fd <= last && fd < end; fd++)
        close(fd);
}

static void close_other_descriptors(void)
{
    const struct watchdog_plan *plan = &shared.plan;
    int last = shared.pipe_end > plan->kill_timer ? shared.pipe_end : plan->kill_timer;
    if (last < plan->kept)
        last = plan->kept;
    for (int fd = 0; fd <= last; fd++)
        if (fd != shared.pipe_end && fd != plan->kill_timer && fd != plan->kept)
            close_between(fd, fd);
    close_between(last + 1, INT_MAX);
}

/*
 * Since Linux 5.13, F_GETOWN_EX does not return a process or group that has ended, so the number
 * cannot belong to a later one.
 */
static void kill_command(void)
{
    struct f_owner_ex owner = {F_OWNER_PGRP, 0};
    if (fcntl(shared.pipe_end, F_GETOWN_EX, &owner) == 0 && owner.pid > 1)
        kill(owner.type == F_OWNER_PGRP ? -owner.pid : owner.pid, SIGKILL);
}

static int watch(void *unused)
{
    (void)unused;
    const struct watchdog_plan *plan = &shared.plan;
    prctl(PR_SET_NAME, WATCHDOG_NAME);
    (void)!chdir("/");
    close_other_descriptors();
    struct pollfd watched[2] = {{shared.pipe_end, POLLIN, 0}, {plan->kill_timer, POLLIN, 0}};
    for (;;) {
        if (poll(watched, 2, -1) < 0)
            continue;
        if (watched[0].revents != 0) {
            /* In a user namespace, the kernel's own KILL does not reach processes of other users. */
            kill_command();
            /* the kernel closes the descriptors of a dead process before its children get a new
               parent */
            while (getppid() == shared.redislock)
                poll(NULL, 0, 1);
            plan->stop_job(plan->context, true);
            _exit(0);
        }
        if (watched[1].revents != 0) {
            kill_command();
            plan->stop_job(plan->context, false);
            watched[1].fd = -1;
        }
    }
}

#if defined(__has_feature) /* clang */
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define SANITIZED
#endif
#elif defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SANITIZED
#endif

static bool can_share_memory(void)
{
#ifdef SANITIZED
    return false; /* sanitizers store their state for each thread, and expect to know all threads */
#else
    const char *preloaded = getenv("LD_PRELOAD");
    if (preloaded != NULL && strstr(preloaded, "/vgpreload_") != NULL)
        return false; /* valgrind does not support clone(CLONE_VM) */
    /* Linux before 5.9 has no close_range(2), and close(2) fails for each descriptor that is not
       open */
    return syscall(__NR_close_range, ~0U, ~0U, 0) == 0;
#endif
}

static pid_t start_process(void)
{
    static char stack[STACK_BYTES] __attribute__((aligned(64)));
    if (!shared.plan.own_memory && can_share_memory()) {
        pid_t sharing = clone(watch, stack + sizeof(stack), CLONE_VM | SIGCHLD, NULL);
        if (sharing > 0 || errno != EINVAL) /* qemu-user does not support these flags */
            return sharing;
    }
    pid_t pid = fork();
    if (pid == 0)
        watch(NULL);
    return pid;
}

bool watchdog_start(struct watchdog *watchdog, const struct watchdog_plan *plan)
{
    if (watchdog->pipe[0] < 0 && pipe2(watchdog->pipe, O_CLOEXEC) != 0)
        return false;
    watchdog_stop(watchdog);
    shared.plan = *plan;
    shared.redislock = getpid();
    shared.pipe_end = watchdog->pipe[0];
    pid_t pid = start_process();
    if (pid < 0)
        return false;
    /* Signals to the caller's process group must not reach it. setsid(2) would take longer than all
       the rest, because the kernel creates a scheduling group for each session. */
    setpgid(pid, 0);
    watchdog->pid = pid;
    return true;
}

void watchdog_set_command(const struct watchdog *watchdog, pid_t command, bool with_group)
{
    /* fcntl(2): an event on the pipe sends a signal to the owner. The only event of this pipe is
       that its last write end closes. */
    const struct f_owner_ex owner = {with_group ? F_OWNER_PGRP : F_OWNER_PID, command};
    fcntl(watchdog->pipe[0], F_SETSIG, SIGKILL);
    fcntl(watchdog->pipe[0], F_SETOWN_EX, &owner);
    fcntl(watchdog->pipe[0], F_SETFL, O_ASYNC);
}

void watchdog_disarm(struct watchdog *watchdog)
{
    if (watchdog->pipe[0] < 0)
        return;
    if (watchdog->pid > 0)
        kill(watchdog->pid, SIGKILL);
    fcntl(watchdog->pipe[0], F_SETFL, 0);
    descriptor_close(watchdog->pipe[0]);
    descriptor_close(watchdog->pipe[1]);
    watchdog->pipe[0] = watchdog->pipe[1] = -1;
}

void watchdog_stop(struct watchdog *watchdog)
{
    if (watchdog->pid <= 0)
        return;
    kill(watchdog->pid, SIGKILL);
    waitpid(watchdog->pid, NULL, 0);
    watchdog->pid = 0;
}
