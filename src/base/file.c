/*
 * Reads small files, and checks which users can change them. Root does not trust a file that other
 * users can change, because it would let them choose the server, or send any file to it as a
 * password.
 */
#include "base/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/thread.h"

#define WAIT_MS          10000
#define WAIT_TERMINAL_MS 60000
#define LINKS_MAX        16

void file_make_absolute(const char *path, char absolute[PATH_MAX])
{
    struct text text = text_over(absolute, PATH_MAX);
    if (path[0] != '/' && getcwd(absolute, PATH_MAX) != NULL) {
        text.length = strlen(absolute);
        text_add_char(&text, '/');
    }
    text_add(&text, path);
}

struct walk {
    struct file_check *check;
    uid_t owner;
    uid_t root; /* the owner of /, which is not 0 in a user namespace that does not map root */
    int links;  /* symbolic links so far */
    const dev_t *volume; /* its read-only directories may have any mode; NULL: none */
};

static void found_untrusted(const struct walk *walk, const char *path, enum file_trust trust)
{
    if (walk->check->trust == FILE_TRUSTED) {
        struct text where = TEXT_OVER(walk->check->where);
        text_add(&where, path);
    }
    walk->check->trust = trust;
}

/* Returns true if a group or other users can write to the file. */
static bool others_can_write(const struct stat *status)
{
    /* a group with the number of the owner is the owner's private group, except group 0 */
    bool is_private = status->st_gid == status->st_uid && status->st_uid != 0;
    bool by_group = (status->st_mode & S_IWGRP) != 0 && !is_private;
    return by_group || (status->st_mode & S_IWOTH) != 0;
}

static bool is_sticky_directory(const struct stat *status)
{
    return S_ISDIR(status->st_mode) && (status->st_mode & S_ISVTX) != 0;
}

static bool is_read_only(const char *path)
{
    struct statvfs mount;
    return statvfs(path, &mount) == 0 && (mount.f_flag & ST_RDONLY) != 0;
}

static void found_writable(const struct walk *walk, const char *path)
{
    const struct stat *status = &walk->check->found;
    if (walk->volume != NULL && status->st_dev == *walk->volume && S_ISDIR(status->st_mode) &&
        is_read_only(path))
        walk->check->is_on_volume = true;
    else
        found_untrusted(walk, path, FILE_CHANGEABLE);
}

static void check_owner_and_mode(const struct walk *walk, const char *path)
{
    const struct stat *status = &walk->check->found;
    uid_t user = status->st_uid;
    bool is_link = S_ISLNK(status->st_mode); /* its mode means nothing */
    if (S_ISCHR(status->st_mode))
        return; /* writing to /dev/null or a terminal does not change what is read from it */
    if (user != 0 && user != geteuid() && user != walk->owner && user != walk->root)
        found_untrusted(walk, path, is_link ? FILE_LINK_OF_OTHERS : FILE_CHANGEABLE);
    else if (!is_link && others_can_write(status) && !is_sticky_directory(status))
        found_writable(walk, path);
}

static bool check_path(struct walk *walk, char *path);

/* This and the next functions return false if there is nothing more to check. */
static bool follow_link(struct walk *walk, const char *link)
{
    /* /proc/self/fd/N leads to a file that the caller has opened, which may not have a name */
    walk->check->is_descriptor =
        text_after(link, "/dev/fd/") != NULL ||
        (text_after(link, "/proc/") != NULL && strstr(link, "/fd/") != NULL);
    if (walk->check->is_descriptor || ++walk->links > LINKS_MAX)
        return false;
    char path[PATH_MAX];
    size_t directory = (size_t)(strrchr(link, '/') + 1 - link);
    memcpy(path, link, directory);
    ssize_t length = readlink(link, path + directory, sizeof(path) - directory - 1);
    if (length <= 0)
        return false;
    path[directory + (size_t)length] = '\0';
    return check_path(walk, path[directory] == '/' ? path + directory : path);
}

static bool check_part(struct walk *walk, const char *path)
{
    const struct stat *status = &walk->check->found;
    if (lstat(path, &walk->check->found) != 0)
        return false;
    check_owner_and_mode(walk, path);
    if (S_ISLNK(status->st_mode))
        return walk->check->trust != FILE_LINK_OF_OTHERS && follow_link(walk, path);
    return true;
}

static bool check_path(struct walk *walk, char *path)
{
    for (char *end = path; *end != '\0';) {
        end += strspn(end, "/");
        end += strcspn(end, "/");
        const char next = *end;
        *end = '\0';
        bool complete = check_part(walk, path);
        *end = next;
        if (!complete)
            return false;
    }
    return true;
}

/* Starts at /, because other users cannot replace the entries of a trusted directory. */
static void walk_to(const char *path, uid_t owner, const dev_t *volume, struct file_check *check)
{
    char absolute[PATH_MAX];
    struct stat root = {.st_uid = 0};
    (void)lstat("/", &root);
    struct walk walk = {.check = check, .owner = owner, .root = root.st_uid, .volume = volume};
    *check = (struct file_check){.trust = FILE_TRUSTED};
    file_make_absolute(path, absolute);
    bool complete = check_part(&walk, "/") && check_path(&walk, absolute);
    /* others can add files to a sticky directory */
    if (complete && others_can_write(&check->found) && is_sticky_directory(&check->found))
        found_writable(&walk, absolute);
    /* through another mount, the volume may be writable: a link must not lead out of it */
    if (volume != NULL && (!complete || check->found.st_dev != *volume))
        found_untrusted(&walk, absolute, FILE_CHANGEABLE);
}

void file_check(const char *path, uid_t owner, struct file_check *check)
{
    walk_to(path, owner, NULL, check);
}

static void check_file_of_root(const char *path, struct file_check *check)
{
    file_check(path, 0, check);
    const dev_t volume = check->found.st_dev;
    if (check->trust == FILE_CHANGEABLE && is_read_only(path))
        walk_to(path, 0, &volume, check);
}

/* Checks the entries of a directory of certificates, up to the first one that is not trusted. */
static void check_entries(const char *path, struct file_check *check)
{
    DIR *directory = opendir(path);
    if (directory == NULL)
        return;
    const struct dirent *entry;
    while (check->trust == FILE_TRUSTED && (entry = readdir(directory)) != NULL) {
        char storage[PATH_MAX];
        struct text file = TEXT_OVER(storage);
        text_addf(&file, "%s/%s", path, entry->d_name);
        if (entry->d_name[0] != '.')
            check_file_of_root(file.at, check);
    }
    closedir(directory);
}

static bool add_untrusted(const struct file_check *check, struct text *why)
{
    if (check->trust != FILE_TRUSTED)
        text_addf(why, "other users can change '%s'; check its owner and permissions",
                  check->where);
    return check->trust != FILE_TRUSTED;
}

bool file_is_changeable(const char *path, uid_t owner, struct text *why)
{
    struct file_check check;
    file_check(path, owner, &check);
    return add_untrusted(&check, why);
}

bool file_of_root_is_changeable(const char *path, struct text *why)
{
    struct file_check check;
    check_file_of_root(path, &check);
    if (check.is_on_volume && S_ISDIR(check.found.st_mode))
        check_entries(path, &check);
    return add_untrusted(&check, why);
}

size_t file_read_string(const char *path, char *buffer, size_t size)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    size_t length = 0;
    ssize_t got = fd < 0 ? 0 : 1;
    while (got > 0 && length < size - 1) {
        got = read(fd, buffer + length, size - 1 - length);
        length += got > 0 ? (size_t)got : 0;
    }
    descriptor_close(fd);
    buffer[length] = '\0';
    return length;
}

static ssize_t fail_read(const char **why, const char *text, int error)
{
    *why = text;
    errno = error;
    return -1;
}

static ssize_t read_until_end(int fd, char *buffer, size_t size, const char **why)
{
    bool on_terminal = descriptor_is_terminal(STDERR_FILENO);
    struct deadline deadline = {clock_boot_ms() + (on_terminal ? WAIT_TERMINAL_MS : WAIT_MS), -1};
    size_t length = 0;
    while (length < size) {
        if (deadline_wait(fd, POLLIN, &deadline) != NO_FAILURE)
            return fail_read(why, "no data arrived in time", ETIMEDOUT);
        ssize_t got = read(fd, buffer + length, size - length);
        if (got == 0)
            break;
        if (got < 0 && errno != EINTR && errno != EAGAIN)
            return fail_read(why, strerror(errno), errno);
        if (got > 0)
            length += (size_t)got;
    }
    return (ssize_t)length;
}

/* The owner of a directory may have replaced the file between the check and open(2). */
static bool is_checked_file(int fd, const struct file_check *check)
{
    struct stat status;
    struct statvfs mount;
    if (check->is_on_volume && (fstatvfs(fd, &mount) != 0 || (mount.f_flag & ST_RDONLY) == 0))
        return false;
    return check->is_descriptor ||
           (fstat(fd, &status) == 0 && status.st_ino == check->found.st_ino &&
            status.st_dev == check->found.st_dev);
}

/*
 * Other users could replace a part of the path with a symbolic link at any time, so it must not
 * contain any.
 */
static int open_changeable(const char *path, int flags)
{
    /* struct open_how with RESOLVE_NO_SYMLINKS. Not every system has linux/openat2.h. */
    const uint64_t how[] = {(unsigned)flags, 0, 4};
    return (int)syscall(__NR_openat2, AT_FDCWD, path, how, sizeof(how));
}

static int open_file(const char *path, bool only_trusted, const char **why)
{
    const int flags = O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK;
    struct file_check check = {.is_descriptor = true};
    /*
     * Another user's link could lead root to any file, and its first line would be sent to the
     * server as a password.
     */
    if (geteuid() == 0)
        check_file_of_root(path, &check);
    if (check.trust == FILE_LINK_OF_OTHERS)
        return (int)fail_read(why, "the path leads through a symbolic link of another user", EPERM);
    if (check.trust != FILE_TRUSTED && only_trusted)
        return (int)fail_read(why, "other users can change it", EPERM);
    /* Without O_NONBLOCK, open(2) would wait for the writer of a FIFO. */
    int fd = check.trust == FILE_TRUSTED ? open(path, flags) : open_changeable(path, flags);
    if (fd < 0 && errno == ELOOP)
        return (int)fail_read(
            why, "other users can change its path, which contains a symbolic link", errno);
    if (fd < 0 && (errno == ENOSYS || errno == EPERM)) /* Linux before 5.6, or a sandbox */
        return (int)fail_read(
            why, "other users can change its path, and openat2(2) is not available", errno);
    if (fd < 0)
        return (int)fail_read(why, strerror(errno), errno);
    if (is_checked_file(fd, &check))
        return fd;
    close(fd);
    return (int)fail_read(why, "it was replaced while it was opened", EPERM);
}

ssize_t file_read(const char *path, bool only_trusted, char *buffer, size_t size, const char **why)
{
    int fd = open_file(path, only_trusted, why);
    ssize_t length = fd >= 0 ? read_until_end(fd, buffer, size, why) : -1;
    descriptor_close(fd);
    return length;
}

/* Removes the end of the first line, and returns its length. */
static size_t first_line(const char *bytes, size_t length)
{
    const char *newline = memchr(bytes, '\n', length);
    if (newline != NULL)
        length = (size_t)(newline - bytes);
    return length > 0 && bytes[length - 1] == '\r' ? length - 1 : length;
}

static ssize_t take_password(const char *bytes, size_t length, struct secret *password,
                             const char **why)
{
    size_t mark = text_byte_order_mark(bytes, length);
    size_t line = first_line(bytes + mark, length - mark);
    if (text_is_utf16(bytes, length))
        return fail_read(why, TEXT_IS_UTF16, EINVAL);
    if (line == 0)
        return fail_read(why, "its first line is empty", EINVAL);
    if (line > PASSWORD_FILE_MAX)
        return fail_read(why, "its first line is longer than 64 KiB", EFBIG);
    return secret_set(password, bytes + mark, line) ? 0 : fail_read(why, "out of memory", ENOMEM);
}

bool file_is_pem_text(const char *path)
{
    return strstr(path, "-----BEGIN") != NULL && access(path, F_OK) != 0;
}

bool file_read_password(const char *path, struct secret *password, const char **why)
{
    const size_t size = PASSWORD_FILE_MAX + 5; /* with a byte order mark, CR and LF */
    char *buffer = malloc(size);
    if (buffer == NULL) {
        *why = "out of memory";
        return false;
    }
    ssize_t length = file_read(path, false, buffer, size, why);
    bool taken = length >= 0 && take_password(buffer, (size_t)length, password, why) == 0;
    int error = errno;
    secret_wipe_bytes(buffer, length >= 0 ? (size_t)length : size);
    free(buffer);
    errno = error;
    return taken;
}

/* The thread that file_responds starts may hang longer than its caller waits. */
struct probe {
    atomic_int owners; /* the caller and the thread; the last one frees this struct */
    atomic_bool readable;
    int done_fd; /* an eventfd */
    char path[];
};

static void probe_drop(struct probe *probe)
{
    if (atomic_fetch_sub(&probe->owners, 1) > 1)
        return;
    descriptor_close(probe->done_fd);
    free(probe);
}

static void *probe_run(void *argument)
{
    struct probe *probe = argument;
    struct stat status;
    char byte;
    int fd = open(probe->path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    bool readable =
        fd >= 0 && fstat(fd, &status) == 0 &&
        (S_ISDIR(status.st_mode) || (S_ISREG(status.st_mode) && read(fd, &byte, 1) >= 0));
    descriptor_close(fd);
    atomic_store(&probe->readable, readable);
    eventfd_write(probe->done_fd, 1);
    probe_drop(probe);
    return NULL;
}

bool file_responds(const char *path, const struct deadline *deadline)
{
    size_t size = strlen(path) + 1;
    struct probe *probe = calloc(1, sizeof(*probe) + size);
    if (probe == NULL)
        return false;
    memcpy(probe->path, path, size);
    atomic_init(&probe->owners, 2);
    probe->done_fd = eventfd(0, EFD_CLOEXEC);
    pthread_t thread;
    if (probe->done_fd < 0 || thread_start(&thread, probe_run, probe) != 0) {
        atomic_store(&probe->owners, 1);
        probe_drop(probe);
        return false;
    }
    pthread_detach(thread);
    bool readable = deadline_wait(probe->done_fd, POLLIN, deadline) == NO_FAILURE &&
                    atomic_load(&probe->readable);
    probe_drop(probe);
    return readable;
}
