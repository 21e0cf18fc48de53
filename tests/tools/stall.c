/*
 * stall FD SWITCH COMMAND [ARG]...: executes COMMAND. While the file SWITCH exists, the
 * descriptor FD of COMMAND and its descendants behaves like a file whose server does not answer:
 * writes hang, and so do fstat(2) and isatty(3).
 *
 * A seccomp filter reports these calls to a helper process. This needs Linux 5.5, but not root.
 */
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "tool.h"

#define FD_MAX 9

#define LOW_HALF                   (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__ ? 4U : 0U)
#define ARGUMENT(i)                (offsetof(struct seccomp_data, args[i]) + LOW_HALF)
#define LOAD(offset)               BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset)
#define RETURN(what)               BPF_STMT(BPF_RET | BPF_K, what)
#define RETURN_IF(value, what)     BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, 1), RETURN(what)
#define RETURN_UNLESS(value, what) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 1, 0), RETURN(what)

/* Returns the descriptor that reports the calls. */
static int install_filter(unsigned fd)
{
    struct sock_filter steps[] = {
        LOAD(ARGUMENT(0)),
        RETURN_UNLESS(fd, SECCOMP_RET_ALLOW),
        LOAD(offsetof(struct seccomp_data, nr)),
        RETURN_IF(__NR_write, SECCOMP_RET_USER_NOTIF),
        RETURN_IF(__NR_writev, SECCOMP_RET_USER_NOTIF),
        RETURN_IF(__NR_fstat, SECCOMP_RET_USER_NOTIF),
        RETURN_IF(__NR_statx, SECCOMP_RET_USER_NOTIF),
#ifdef __NR_newfstatat
        RETURN_IF(__NR_newfstatat, SECCOMP_RET_USER_NOTIF),
#endif
        RETURN_UNLESS(__NR_ioctl, SECCOMP_RET_ALLOW),
        LOAD(ARGUMENT(1)),
        RETURN_IF(FIOQSIZE, SECCOMP_RET_ALLOW), /* does not reach the file system */
        RETURN(SECCOMP_RET_USER_NOTIF),
    };
    const struct sock_fprog filter = {sizeof(steps) / sizeof(steps[0]), steps};
    long listener = -1;
    if (prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0)
        listener = syscall(__NR_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER,
                           &filter);
    if (listener < 0)
        fail("seccomp: %s", strerror(errno));
    /* The filter applies to the helper too, so its descriptor must differ from FD. */
    int higher = fcntl((int)listener, F_DUPFD_CLOEXEC, FD_MAX + 1);
    close((int)listener);
    return higher;
}

static _Noreturn void answer_calls(int listener, const char *switch_file)
{
    for (int fd = 0; fd < listener; fd++)
        close(fd);
    alarm(TOOL_LIFE_SECONDS);
    for (;;) {
        struct seccomp_notif call = {0};
        if (syscall(__NR_ioctl, listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0)
            continue;
        while (access(switch_file, F_OK) == 0)
            poll(NULL, 0, 10);
        struct seccomp_notif_resp reply = {.id = call.id,
                                           .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
        syscall(__NR_ioctl, listener, SECCOMP_IOCTL_NOTIF_SEND, &reply);
    }
}

int main(int argc, char **argv)
{
    if (argc < 4)
        fail("usage: stall FD SWITCH COMMAND [ARG]...");
    int listener = install_filter((unsigned)number_of(argv[1], FD_MAX));
    /* The helper is an orphan, so that COMMAND does not find it among its children. */
    pid_t child = fork();
    if (child == 0 && fork() == 0)
        answer_calls(listener, argv[2]);
    if (child == 0)
        _exit(0);
    if (child < 0 || waitpid(child, NULL, 0) != child)
        fail("cannot start the helper: %s", strerror(errno));
    execvp(argv[3], argv + 3);
    fail("%s: %s", argv[3], strerror(errno));
}
