/*
 * Manages descriptors, and writes to them without blocking. The caller's descriptors are shared
 * with other processes, so their flags are never changed.
 */
#include "base/descriptor.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"

void descriptor_close(int fd)
{
    int error = errno;
    if (fd >= 0)
        close(fd);
    errno = error;
}

int descriptor_end(void)
{
    static const char label[] = "\nFDSize:";
    char status[1024];
    int fd = open("/proc/self/status", O_RDONLY | O_CLOEXEC);
    ssize_t length = fd >= 0 ? read(fd, status, sizeof(status) - 1) : 0;
    descriptor_close(fd);
    status[length > 0 ? length : 0] = '\0';
    const char *size = strstr(status, label);
    return (int)(size != NULL ? strtol(size + strlen(label), NULL, 10) : sysconf(_SC_OPEN_MAX));
}

void descriptor_fill_standard(void)
{
    /* open(2) returns the lowest free number. With O_PATH, reading and writing fail. */
    int fd;
    do
        fd = open("/", O_PATH | O_CLOEXEC);
    while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0)
        close(fd);
}

bool descriptor_is_file(int fd)
{
    /* The kernel answers this request by itself. It fails for pipes, sockets and devices. */
    int64_t size;
    return ioctl(fd, FIOQSIZE, &size) == 0;
}

bool descriptor_is_terminal(int fd)
{
    return !descriptor_is_file(fd) && isatty(fd) == 1;
}

/* Opens the same pipe or terminal again, with flags of its own. */
static int reopen(int fd)
{
    char path_storage[32];
    struct text path = TEXT_OVER(path_storage);
    text_addf(&path, "/proc/self/fd/%d", fd);
    return open(path.at, O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
}

/*
 * Writes to a pipe that cannot be opened again because another user has created it, as cron does.
 * splice(2) has its own flag for not blocking. It uses a whole page of the pipe for each line, so
 * it is not the first choice.
 */
static ssize_t splice_line(int pipe_fd, const char *line, size_t length)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0)
        return -1;
    ssize_t written = write(ends[1], line, length);
    if (written > 0)
        written = splice(ends[0], NULL, pipe_fd, NULL, length, SPLICE_F_NONBLOCK);
    descriptor_close(ends[0]);
    descriptor_close(ends[1]);
    return written;
}

/*
 * Writes without blocking. poll(2) before write(2) is not enough, because the command may fill the
 * pipe in between.
 */
static ssize_t write_now(int fd, const char *line, size_t length)
{
    struct stat status;
    if (fstat(fd, &status) != 0)
        return -1;
    if (S_ISSOCK(status.st_mode))
        return send(fd, line, length, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (!S_ISFIFO(status.st_mode) && !S_ISCHR(status.st_mode))
        return write(fd, line, length);
    int own = reopen(fd);
    if (own >= 0) {
        ssize_t written = write(own, line, length);
        descriptor_close(own);
        return written;
    }
    if (S_ISFIFO(status.st_mode))
        return splice_line(fd, line, length);
    struct pollfd room = {fd, POLLOUT, 0};
    errno = EAGAIN;
    return poll(&room, 1, 0) == 1 ? write(fd, line, length) : -1;
}

bool descriptor_write_line(int fd, const char *line, size_t length, int wait_ms)
{
    int64_t until_ms = wait_ms > 0 ? clock_boot_ms() + wait_ms : 0;
    for (;;) {
        ssize_t written = write_now(fd, line, length);
        if (written >= 0)
            return written == (ssize_t)length;
        if (errno != EAGAIN && errno != EINTR)
            return false;
        if (wait_ms == 0 || clock_boot_ms() >= until_ms)
            return false;
        struct pollfd room = {fd, POLLOUT, 0};
        (void)poll(&room, 1, clock_poll_timeout(until_ms));
    }
}
