/*
 * Finds the script that has called redislock --attach. The parent process is not always the script:
 * it may be a subshell, or a wrapper like timeout(1).
 */
#include "job/caller.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "job/process.h"

#define CLIMB_MAX 16
#define WAITS_MAX 1000 /* of a millisecond */

/* Returns true if `reader` has the reading end of the pipe that is the stdout of `writer`. */
static bool reads_output(pid_t reader, pid_t writer)
{
    char path_storage[64];
    struct stat output;
    struct text path = TEXT_OVER(path_storage);
    text_addf(&path, "/proc/%d/fd/1", (int)writer);
    if (stat(path.at, &output) != 0 || !S_ISFIFO(output.st_mode))
        return false;
    path = TEXT_OVER(path_storage);
    text_addf(&path, "/proc/%d/fd", (int)reader);
    DIR *folder = opendir(path.at);
    bool found = false;
    for (struct dirent *entry; folder != NULL && !found && (entry = readdir(folder)) != NULL;) {
        struct stat link; /* its mode shows how the descriptor was opened */
        struct stat file;
        found = fstatat(dirfd(folder), entry->d_name, &link, AT_SYMLINK_NOFOLLOW) == 0 &&
                (link.st_mode & S_IRUSR) != 0 &&
                fstatat(dirfd(folder), entry->d_name, &file, 0) == 0 &&
                file.st_dev == output.st_dev && file.st_ino == output.st_ino;
    }
    if (folder != NULL)
        closedir(folder);
    return found;
}

/*
 * Returns true if another child of `shell` reads the output of `subshell`: the two are a pipeline.
 */
static bool is_piped(pid_t shell, pid_t subshell)
{
    pid_t children[PROCESS_CHILDREN_MAX];
    size_t count = process_read_children(shell, children);
    for (size_t i = 0; i < count; i++)
        if (children[i] != subshell && reads_output(children[i], subshell))
            return true;
    return false;
}

/*
 * Returns true if `subshell` is a command substitution: its shell sleeps while it reads the output.
 * A shell that creates a pipeline has the reading end for a moment too. But then it is running, or
 * it waits for the next process of the pipeline, which has the same end.
 */
static bool is_substitution(pid_t shell, pid_t subshell)
{
    for (int i = 0; i < WAITS_MAX; i++) {
        struct process process;
        if (!process_read(shell, &process)) /* first, because the rest may change */
            return false;
        if (!reads_output(shell, subshell) || is_piped(shell, subshell))
            return false;
        if (process.state == 'S')
            return true;
        poll(NULL, 0, 1);
    }
    return true; /* a lock that is held for too long does less harm than a missing one */
}

/*
 * The process that has started us is in our session, unless we lead a session that was created for
 * us. The process that adopts orphans is in another one. Process 1 starts many programs, but if it
 * is in another session it is not a script.
 */
static bool has_adopted_us(pid_t parent)
{
    pid_t session = getsid(0);
    return parent <= 0 || (getsid(parent) != session && (parent == 1 || session != getpid()));
}

pid_t caller_script(void)
{
    pid_t script = getppid();
    if (has_adopted_us(script))
        return 0;
    struct process process;
    for (int i = 0; i < CLIMB_MAX && process_read(script, &process); i++) {
        if (!process.only_forked || !is_substitution(process.parent, script))
            break;
        script = process.parent;
    }
    return script;
}

/* Returns true if no command follows in the text of a script, except exit. */
static bool is_end(const char *rest)
{
    for (;;) {
        const char *at = rest + strcspn(rest, ";&|\n");
        if (*at == '\0')
            return true;
        bool redirects = *at == '&' && ((at > rest && at[-1] == '>') || at[1] == '>');
        rest = at + 1;
        if (redirects)
            continue;
        if (at[0] == '|' && at[1] == '|') { /* what follows runs only if --attach has failed */
            rest = at + 2 + strspn(at + 2, " \t");
            rest += *rest == '{' ? strcspn(rest, "}") : 0;
            continue;
        }
        rest += strspn(rest, ";&|\n\t ");
        size_t word = strcspn(rest, ";&|\n\t ");
        if (word > 0 && (word != strlen("exit") || strncmp(rest, "exit", word) != 0))
            return false;
    }
}

/* --at is the shortest abbreviation of --attach, and --atte that of --attempts. */
static bool starts_with_attach(const char *text)
{
    return strncmp(text, "--at", strlen("--at")) == 0 &&
           strncmp(text, "--atte", strlen("--atte")) != 0;
}

static bool ends_after_attach(const char *script)
{
    for (const char *at = script; *at != '\0'; at++)
        if (starts_with_attach(at))
            return is_end(at);
    return false;
}

/* Returns true for -c, also among other letters. */
static bool takes_script(const char *option)
{
    return option[0] == '-' && option[1] != '-' && strchr(option, 'c') != NULL;
}

bool caller_ends_with_us(pid_t pid)
{
    char words[65536];
    size_t length = process_read_file(pid, "cmdline", words, sizeof(words));
    bool has_our_name = false;
    bool script_follows = false;
    for (const char *word = words; word < words + length; word += strlen(word) + 1) {
        if (has_our_name && starts_with_attach(word))
            return true;
        if (script_follows && word[0] != '-')
            return ends_after_attach(word);
        script_follows = script_follows || takes_script(word);
        has_our_name = has_our_name || (word > words && strcmp(word, program_invocation_name) == 0);
    }
    return false;
}

bool caller_is_sshd(pid_t pid)
{
    char name[64];
    process_read_name(pid, name, sizeof(name));
    return strcmp(name, "sshd") == 0 || strcmp(name, "sshd-session") == 0; /* since OpenSSH 9.8 */
}
