/*
 * The background process of --attach announces its script with a read lock of fcntl(2) on one byte
 * of /proc/self/ns/pid. Each key has a range of bytes there, and the position in this range is the
 * script's PID. A run asks the kernel for the locks in the range of its key, and checks whether
 * their scripts have ended.
 *
 * Every user can open this file. Each PID namespace has its own, so the processes that share it see
 * the same PIDs. The kernel keeps the lock of a frozen process, and removes that of a dead one.
 */
#include "job/late_release.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>

#include "base/clock.h"
#include "base/descriptor.h"
#include "job/process.h"

#define PID_END   (1 << 22) /* PID_MAX_LIMIT of the kernel */
#define SEARCH_MS 100       /* any user can add locks to the file */

static int open_namespace(void)
{
    return open("/proc/self/ns/pid", O_RDONLY | O_CLOEXEC);
}

/* Returns where the range of `key` starts. Other versions on this host must get the same result. */
static off_t range_of(const char *key)
{
    uint32_t hash = 2166136261U; /* FNV-1a */
    for (; *key != '\0'; key++)
        hash = (hash ^ (unsigned char)*key) * 16777619U;
    return (off_t)hash * PID_END;
}

int late_release_announce(const char *key, pid_t script)
{
    const struct flock byte = {.l_type = F_RDLCK, .l_start = range_of(key) + script, .l_len = 1};
    int fd = open_namespace();
    if (fd >= 0)
        (void)fcntl(fd, F_SETLK, &byte);
    return fd;
}

/* --- Searching -------------------------------------------------------------------------------- */

struct search {
    int fd;
    off_t range;
    int64_t until_ms;
};

/* Returns any announced PID from `first` to before `end`, or `end` if there is none. */
static pid_t find_any(const struct search *search, pid_t first, pid_t end)
{
    const off_t start = search->range + first;
    struct flock found = {.l_type = F_WRLCK, .l_start = start, .l_len = end - first};
    if (first == end || fcntl(search->fd, F_GETLK, &found) != 0 || found.l_type == F_UNLCK)
        return end;
    /* a lock that starts earlier is longer than a byte, so it is not an announcement */
    return found.l_start >= start ? (pid_t)(found.l_start - search->range) : end;
}

/* Does the same, but searches below each result until it has the lowest, or the time is over. */
static pid_t find_lowest(const struct search *search, pid_t first, pid_t end)
{
    pid_t found = find_any(search, first, end);
    while (found < end && clock_boot_ms() < search->until_ms) {
        end = found;
        found = find_any(search, first, end);
    }
    return found;
}

/* Only /proc shows a zombie. Only kill(2) distinguishes a missing process from a hidden one. */
static bool has_ended(pid_t script)
{
    struct process process;
    return (process_read(script, &process) && process.has_ended) ||
           (kill(script, 0) != 0 && errno == ESRCH);
}

/* Checks the announced scripts from `first` to before `end`, in the order of their PIDs. */
static bool find_ended(const char *key, pid_t first, pid_t end)
{
    const struct search search = {open_namespace(), range_of(key), clock_boot_ms() + SEARCH_MS};
    if (search.fd < 0)
        return false;
    pid_t script = find_lowest(&search, first, end);
    while (script < end && !has_ended(script))
        script = clock_boot_ms() < search.until_ms ? find_lowest(&search, script + 1, end) : end;
    descriptor_close(search.fd);
    return script < end;
}

bool late_release_is_pending(const char *key)
{
    return find_ended(key, 1, PID_END);
}

bool late_release_is_pending_for(const char *key, int64_t script)
{
    return script > 0 && script < PID_END && find_ended(key, (pid_t)script, (pid_t)script + 1);
}
