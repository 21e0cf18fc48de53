/* sandbox: executes a command under a seccomp filter, which all of its descendants inherit. */
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include "tool.h"

static const char help[] =
    "usage: sandbox RULE COMMAND [ARG]...\n"
    "  no-subreaper     prctl(PR_SET_CHILD_SUBREAPER) fails, as with qemu-user\n"
    "  no-record-locks  fcntl(2) can neither set nor find a record lock\n"
    "  system-service   pidfd_getfd(2) kills the process, as with systemd's filter of this name\n"
    "  docker           namespaces and pidfd_getfd(2) are refused, as by Docker; needs root\n"
    "  harmless         every call is allowed\n";

#define LOAD(offset)        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset)
#define UNLESS(value, skip) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, skip)
#define RETURN(action)      BPF_STMT(BPF_RET | BPF_K, action)
#define CALL                offsetof(struct seccomp_data, nr)
#define LOW_HALF            (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__ ? 4 : 0)
#define FIRST_ARGUMENT      (offsetof(struct seccomp_data, args) + LOW_HALF)
#define SECOND_ARGUMENT     (FIRST_ARGUMENT + sizeof(uint64_t))
#define PROGRAM(steps)      ((struct sock_fprog){sizeof(steps) / sizeof((steps)[0]), steps})

#ifdef __NR_fcntl64
#define FCNTL __NR_fcntl64
#else
#define FCNTL __NR_fcntl
#endif

static struct sock_fprog filter_of(const char *rule)
{
    static struct sock_filter no_subreaper[] = {
        LOAD(CALL),
        UNLESS(__NR_prctl, 3),
        LOAD(FIRST_ARGUMENT),
        UNLESS(PR_SET_CHILD_SUBREAPER, 1),
        RETURN(SECCOMP_RET_ERRNO | EINVAL),
        RETURN(SECCOMP_RET_ALLOW),
    };
    static struct sock_filter no_record_locks[] = {
        LOAD(CALL),
        UNLESS(FCNTL, 5),
        LOAD(SECOND_ARGUMENT),
        UNLESS(F_SETLK, 1),
        RETURN(SECCOMP_RET_ERRNO | ENOLCK),
        UNLESS(F_GETLK, 1),
        RETURN(SECCOMP_RET_ERRNO | ENOLCK),
        RETURN(SECCOMP_RET_ALLOW),
    };
    static struct sock_filter system_service[] = {
        LOAD(CALL),
        UNLESS(__NR_pidfd_getfd, 1),
        RETURN(SECCOMP_RET_KILL_PROCESS),
        RETURN(SECCOMP_RET_ALLOW),
    };
    /* Docker refuses more calls, but they also need a capability that its containers lack. */
    static struct sock_filter docker[] = {
        LOAD(CALL),
        UNLESS(__NR_unshare, 1),
        RETURN(SECCOMP_RET_ERRNO | EPERM),
        UNLESS(__NR_pidfd_getfd, 1),
        RETURN(SECCOMP_RET_ERRNO | EPERM),
        UNLESS(__NR_clone3, 1),
        RETURN(SECCOMP_RET_ERRNO | ENOSYS),
        RETURN(SECCOMP_RET_ALLOW),
    };
    static struct sock_filter harmless[] = {RETURN(SECCOMP_RET_ALLOW)};
    if (strcmp(rule, "no-subreaper") == 0)
        return PROGRAM(no_subreaper);
    if (strcmp(rule, "no-record-locks") == 0)
        return PROGRAM(no_record_locks);
    if (strcmp(rule, "system-service") == 0)
        return PROGRAM(system_service);
    if (strcmp(rule, "docker") == 0)
        return PROGRAM(docker);
    if (strcmp(rule, "harmless") != 0)
        fail("see --help");
    return PROGRAM(harmless);
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "--help") == 0) {
        (void)fputs(help, stdout);
        return 0;
    }
    if (argc < 3)
        fail("see --help");
    const struct sock_fprog filter = filter_of(argv[1]);
    bool allows_sudo = strcmp(argv[1], "docker") == 0;
    if ((!allows_sudo && prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) != 0) ||
        prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) != 0)
        fail("seccomp: %s", strerror(errno));
    execvp(argv[2], argv + 2);
    fail("%s: %s", argv[2], strerror(errno));
}
