/*
 * Small files, and the question who can change a file.
 */
#ifndef REDISLOCK_BASE_FILE_H
#define REDISLOCK_BASE_FILE_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "base/clock.h"
#include "base/secret.h"
#include "base/text.h"

/*
 * Reads the start of a file that responds at once, such as one in /proc, as a string of less than
 * `size` bytes. Returns the length of the string. It is empty if the file cannot be read.
 */
size_t file_read_string(const char *path, char *buffer, size_t size);

/*
 * Reads up to `size` bytes of a file that the user has named, and returns their number. A pipe,
 * such as the shell's <(...), has 10 s to deliver them, or a minute if stderr is a terminal,
 * because the user may have to type a passphrase. If a network file system hangs, so does this
 * function; after the start, call file_responds first.
 *
 * For root, it does not follow symbolic links that other users have made or could make. With
 * `only_trusted`, it does not read a file that they can change.
 *
 * Returns -1 on failure, with errno and a reason such as "Permission denied" in `why`.
 */
ssize_t file_read(const char *path, bool only_trusted, char *buffer, size_t size, const char **why);

/* Returns true if `path` is the text of a PEM file, which may be a private key, and not a path. */
bool file_is_pem_text(const char *path);

#define FILE_IS_PEM_TEXT "expected a path, but found a file's content"

#define PASSWORD_FILE_MAX (64 * 1024)

/*
 * Reads a password of 1 to PASSWORD_FILE_MAX bytes from the first line of a file, without a byte order mark. Returns false as
 * file_read does; `password` is then unchanged.
 */
bool file_read_password(const char *path, struct secret *password, const char **why);

/*
 * Returns true if `path` is a regular file or a directory that can be read now. If a network file
 * system hangs, returns false at the deadline. With FUSE, the process may then not be able to exit
 * until the file system responds.
 */
bool file_responds(const char *path, const struct deadline *deadline);

enum file_trust {
    FILE_TRUSTED,       /* only trusted users can change what the path leads to */
    FILE_CHANGEABLE,    /* other users can change or replace the file */
    FILE_LINK_OF_OTHERS /* the path leads through a symbolic link of another user */
};

struct file_check {
    enum file_trust trust;
    char where[PATH_MAX]; /* the first part of the path that other users can change, or "" */
    bool is_descriptor;   /* /dev/fd/N: the caller opened it */
    bool is_on_volume;    /* trusted only because it is on a read-only volume */
    struct stat found;    /* the file, unless it is a descriptor or missing */
};

/*
 * Checks who can change what `path` leads to: the file, every directory above it, and every
 * symbolic link on the way. Root, the effective user and `owner` are trusted. /dev/fd/N is trusted,
 * because the caller opened it, and so is a path that does not exist.
 */
void file_check(const char *path, uid_t owner, struct file_check *check);

/*
 * Returns true if users whom file_check does not trust can change what `path` leads to. Adds the
 * reason to `why`.
 */
bool file_is_changeable(const char *path, uid_t owner, struct text *why);

/*
 * The same for root's configuration, passwords and certificates, with one exception for Kubernetes:
 * the directories of a read-only volume may have any mode, if the file is on this volume too.
 */
bool file_of_root_is_changeable(const char *path, struct text *why);

/* Writes `path` as one that is valid in every directory. */
void file_make_absolute(const char *path, char absolute[PATH_MAX]);

#endif
