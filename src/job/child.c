/*
 * Starts the command. Everything that the command needs is prepared before vfork(2). After it, the
 * child shares the memory of redislock: it makes only async-signal-safe calls, and writes only to
 * `failure`.
 */
#include "job/child.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"

#define LENGTH(array) (sizeof(array) / sizeof((array)[0]))

/* --- Starting the command --------------------------------------------------------------------- */

#define TOO_LATE   (-1) /* these are not values of errno */
#define NO_PROCESS (-2)

static void prepare_child(const struct child_request *request, pid_t redislock)
{
    if (request->own_group)
        setpgid(0, 0);
    watchdog_set_command(request->watchdog, getpid(), request->own_group);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != redislock) /* it died before the line above, so the signal will not come */
        _exit(1);
    signals_restore(request->signals);
}

/* Returns 0, an errno of exec, TOO_LATE, or NO_PROCESS with errno. */
static int start(const struct child_request *request, const char *path, char *const *argv,
                 pid_t *pid)
{
    volatile int failure = 0;
    pid_t redislock = getpid();

    /* fork(2) copies the page tables, which takes a sixth of a short run. vfork(2) returns after
       the child has called exec or _exit. */
    pid_t child = vfork(); /* NOLINT(clang-analyzer-security.insecureAPI.vfork) */
    if (child == 0) {
        prepare_child(request, redislock);
        bool too_late = clock_boot_ms() >= request->not_after_ms;
        if (!too_late)
            execve(path, argv, request->environment.entries);
        failure = too_late ? TOO_LATE : errno;
        _exit(1);
    }
    if (child < 0)
        return NO_PROCESS;
    if (failure != 0)
        waitpid(child, NULL, 0);
    *pid = child;
    return failure;
}

/* Writes the path of the first file in PATH that access(2) permits to use with `mode`. */
static bool find_in_path(const char *command, int mode, char path[PATH_MAX])
{
    struct stat status;
    const char *directory = getenv("PATH");
    if (directory == NULL)
        directory = "/bin:/usr/bin";
    for (size_t length;; directory += length + 1) {
        struct text file = text_over(path, PATH_MAX);
        length = strcspn(directory, ":");
        text_add_bytes(&file, directory, length);
        text_add(&file, length > 0 ? "/" : "");
        text_add(&file, command);
        if (access(path, mode) == 0 && stat(path, &status) == 0 && S_ISREG(status.st_mode))
            return true;
        if (directory[length] == '\0')
            return false;
    }
}

/* Returns the file to execute, or NULL. Its path may be in `storage`. */
static char *find_file(char *command, char storage[PATH_MAX])
{
    if (strchr(command, '/') != NULL)
        return command;
    bool found = find_in_path(command, X_OK, storage) || find_in_path(command, F_OK, storage);
    return found ? storage : NULL;
}

void child_add_name(struct text *name, char *command)
{
    char storage[PATH_MAX];
    size_t length = strcspn(command, " \t\n\v\f\r=");
    const char *path = command[length] != '\0' ? find_file(command, storage) : NULL;
    bool exists = path != NULL && access(path, F_OK) == 0;
    text_add_bytes(name, command, exists ? strlen(command) : length);
}

static bool is_elf(const char *head)
{
    return strncmp(head, "\177ELF", 4) == 0;
}

/* The kernel does not execute a script without "#!". The shell runs it, as with execvp(3). */
static int start_with_shell(const struct child_request *request, char *path, pid_t *pid)
{
    char shell[] = "/bin/sh";
    size_t count = 0;
    while (request->argv[count] != NULL)
        count++;
    char **argv = malloc((count + 2) * sizeof(*argv));
    if (argv == NULL)
        return ENOMEM;
    argv[0] = shell;
    argv[1] = path;
    memcpy(argv + 2, request->argv + 1, count * sizeof(*argv));
    int error = start(request, shell, argv, pid);
    free(argv);
    return error;
}

/* Adds the interpreter of a script, if it has one. */
static bool add_interpreter(struct text *text, const char *head)
{
    if (strncmp(head, "#!", 2) != 0)
        return false;
    const char *name = head + 2 + strspn(head + 2, " \t");
    text_add(text, "its interpreter '");
    text_add_bytes(text, name, strcspn(name, " \t\n"));
    text_add_char(text, '\'');
    return true;
}

/* Returns true for a whole line, an assignment, or a word that only a shell understands. */
static bool needs_shell(const char *command)
{
    static const char *const words[] = {"cd",  ".",     "source", "export", "exec", "eval",
                                        "set", "umask", "ulimit", "if",     "for",  "while"};
    for (size_t i = 0; i < LENGTH(words); i++)
        if (strcmp(command, words[i]) == 0)
            return true;
    return strchr(command, ' ') != NULL || command[strcspn(command, "/=")] == '=';
}

static void explain_missing(struct text *why, const char *command, const char *head)
{
    const char *typographic = text_find_typographic(command, SIZE_MAX);
    if (add_interpreter(why, head))
        text_add(why, head[strcspn(head, "\r\n")] == '\r'
                          ? " does not exist, because the line ends with a carriage return"
                          : " does not exist");
    else if (is_elf(head))
        text_add(why, "its program loader does not exist; it was built for another system");
    else if (typographic != NULL)
        text_addf(why, "%s; the name contains %s", strerror(ENOENT), typographic);
    else if (needs_shell(command))
        text_addf(why, "%s; use -c to run a shell line", strerror(ENOENT));
    else
        text_add(why, strchr(command, '/') != NULL ? strerror(ENOENT) : "not found in PATH");
}

static void explain_denied(struct text *why, const char *path, const char *head)
{
    struct stat file;
    struct statvfs system;
    bool found = stat(path, &file) == 0; /* false: a directory above it cannot be searched */
    if (found && S_ISDIR(file.st_mode))
        text_add(why, "it is a directory");
    else if (statvfs(path, &system) == 0 && (system.f_flag & ST_NOEXEC) != 0)
        text_add(why, "its file system is mounted with the option noexec");
    else if (found && access(path, X_OK) != 0)
        text_add(why, "it is not executable; use chmod +x");
    else if (add_interpreter(why, head))
        text_add(why, " is not executable");
    else
        text_add(why, strerror(EACCES));
}

/* The texts of strerror(3) for these errors do not say which file they are about. */
static void explain(struct text *why, const char *command, const char *path, const char *head,
                    int error)
{
    if (error == ENOENT)
        explain_missing(why, command, head);
    else if (error == EACCES)
        explain_denied(why, path, head);
    else if (error == ENOEXEC)
        text_add(why, "it is a program for another processor or system");
    else if (error == ETXTBSY)
        text_add(why, "another process has opened the file for writing");
    else if (error == E2BIG)
        text_add(why, "its arguments and environment are too long");
    else
        text_add(why, strerror(error));
}

enum exit_status child_start(const struct child_request *request, pid_t *pid, struct text *why)
{
    char storage[PATH_MAX];
    char head[256] = ""; /* of the file */
    char *path = find_file(request->argv[0], storage);
    int error = path != NULL ? start(request, path, request->argv, pid) : ENOENT;
    if (path != NULL && error > 0)
        (void)file_read_string(path, head, sizeof(head));
    if (error == ENOEXEC && !is_elf(head))
        error = start_with_shell(request, path, pid);
    if (error == 0)
        return STATUS_OK;
    if (error == TOO_LATE)
        return STATUS_LOST;
    if (error == NO_PROCESS) {
        text_add(why, strerror(errno));
        return STATUS_OS;
    }
    explain(why, request->argv[0], path, head, error);
    return error == ENOENT ? STATUS_NOT_FOUND : STATUS_NOT_EXECUTABLE;
}

/* --- Its environment -------------------------------------------------------------------------- */

/* Those of an outer run are replaced. */
static const char *const names[] = {
    "REDISLOCK_NAME=", "REDISLOCK_LOCK_KEY=", "REDISLOCK_FENCE=", "REDISLOCK_SLOT="};

/* The command does not inherit this descriptor, so a redislock inside it must not use it. */
static const char status_fd[] = "REDISLOCK_STATUS_FD=";

static bool is_ours(const char *entry)
{
    bool may_be = strncmp(entry, "REDISLOCK_", strlen("REDISLOCK_")) == 0;
    if (may_be && strncmp(entry, status_fd, strlen(status_fd)) == 0)
        return true;
    for (size_t i = 0; may_be && i < LENGTH(names); i++)
        if (strncmp(entry, names[i], strlen(names[i])) == 0)
            return true;
    return false;
}

struct child_environment child_environment_make(char *const *caller, const char *name,
                                                const char *key, int64_t fence, int slot)
{
    char fence_storage[24];
    char slot_storage[24];
    struct text fence_digits = TEXT_OVER(fence_storage);
    struct text slot_digits = TEXT_OVER(slot_storage);
    text_add_int(&fence_digits, fence);
    text_add_int(&slot_digits, slot);
    const char *values[LENGTH(names)] = {name, key, key != NULL ? fence_digits.at : NULL,
                                         key != NULL && slot > 0 ? slot_digits.at : NULL};

    size_t count = 0;
    while (caller[count] != NULL)
        count++;
    size_t size = (count + LENGTH(names) + 1) * sizeof(char *);
    char **end = malloc(size + CHILD_VARIABLES_BYTES); /* the new strings follow the array */
    struct child_environment environment = {.entries = end};
    if (end == NULL)
        return environment;
    struct text strings = text_over((char *)end + size, CHILD_VARIABLES_BYTES);
    for (size_t i = 0; i < count; i++)
        if (!is_ours(caller[i]))
            *end++ = caller[i];
    environment.added = end;
    for (size_t i = 0; i < LENGTH(names); i++) {
        if (values[i] == NULL)
            continue;
        *end++ = strings.at + strings.length;
        text_add(&strings, names[i]);
        text_add(&strings, values[i]);
        text_add_char(&strings, '\0');
    }
    *end = NULL;
    return environment;
}
