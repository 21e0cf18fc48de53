/*
 * Starts the background process of --attach. It closes what it has inherited, because somebody may
 * wait until a pipe or terminal of the caller is closed, or unmount a file system.
 */
#include "job/background.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "base/descriptor.h"

static void leave_caller(int kept)
{
    setsid();
    (void)!chdir("/");
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    for (int fd = STDIN_FILENO; null >= 0 && fd <= STDERR_FILENO; fd++)
        if (fd != kept)
            dup2(null, fd);
    if (null > STDERR_FILENO)
        close(null);
}

/* Our own descriptors are close-on-exec, so the others were inherited. */
static void close_inherited(void)
{
    const int end = descriptor_end();
    for (int fd = STDERR_FILENO + 1; fd < end; fd++)
        if ((fcntl(fd, F_GETFD) & FD_CLOEXEC) == 0)
            close(fd);
}

pid_t background_start(int (*body)(void *context), void *context, int kept)
{
    pid_t pid = fork();
    if (pid != 0)
        return pid;
    leave_caller(kept);
    close_inherited();
    /*
     * Otherwise, the PID of its killed watchdog process could belong to another process before
     * watchdog_stop sends KILL to it.
     */
    (void)signal(SIGCHLD, SIG_DFL);
    _exit(body(context));
}
