/*
 * Opens the script's standard error only for a message, because somebody may wait until it is
 * closed, or unmount its disk. The journal and the file of cron stay open, because nobody waits for
 * them, and a user cannot open them again.
 */
#include "command/attach_output.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/log.h"
#include "base/text.h"
#include "job/process.h"

static int duplicate(int fd)
{
    return fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
}

int attach_output_keep(void)
{
    struct stat status;
    if (fstat(STDERR_FILENO, &status) != 0)
        return -1;
    bool is_journal = S_ISSOCK(status.st_mode) && log_goes_to_journal();
    bool is_deleted_file = S_ISREG(status.st_mode) && status.st_nlink == 0;
    return is_journal || is_deleted_file ? duplicate(STDERR_FILENO) : -1;
}

/* Fails for a socket, and usually for a file of another user. */
static int open_through_proc(pid_t script, int pidfd)
{
    char path[64];
    struct stat link;
    struct text text = TEXT_OVER(path);
    text_addf(&text, "/proc/%d/fd/%d", (int)script, STDERR_FILENO);
    /* the mode of the link shows whether the script can write to the file */
    if (lstat(path, &link) != 0 || link.st_uid != geteuid() || (link.st_mode & S_IWUSR) == 0)
        return -1;
    int fd = open(path, O_WRONLY | O_APPEND | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    struct pollfd ended = {pidfd, POLLIN, 0};
    if (fd >= 0 && poll(&ended, 1, 0) == 1) { /* it may be another process with this PID */
        close(fd);
        return -1;
    }
    return fd;
}

/*
 * dash redirects its own standard error while it runs `STEP >/dev/null 2>&1`. And a file that was
 * opened again has its own offset, so later output of the script would overwrite the message.
 */
static bool is_kept_better(int present_fd, int kept_fd)
{
    struct stat present;
    struct stat kept;
    if (fstat(kept_fd, &kept) != 0)
        return false;
    if (fstat(present_fd, &present) != 0)
        return true;
    bool is_dev_null = S_ISCHR(present.st_mode) && present.st_rdev == makedev(1, 3);
    return is_dev_null || (present.st_dev == kept.st_dev && present.st_ino == kept.st_ino);
}

int attach_output_open(pid_t script, int pidfd, int kept)
{
    int fd = process_copy_descriptor(pidfd, STDERR_FILENO); /* Yama or a filter may forbid this */
    if (fd < 0)
        fd = open_through_proc(script, pidfd);
    if (!is_kept_better(fd, kept))
        return fd;
    descriptor_close(fd);
    return duplicate(kept);
}
