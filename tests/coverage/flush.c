/*
 * Linked into the program of `make coverage`. Writes the counters before _exit and raise, which libc does not do.
 * The child of a vfork shares the counters with its parent, which writes them.
 */
#include <pthread.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

void __gcov_dump(void);
void __gcov_reset(void);

static pid_t owner; /* the process that writes the counters */

static void note_owner(void)
{
    owner = getpid();
}

__attribute__((constructor)) static void begin(void)
{
    note_owner();
    pthread_atfork(NULL, NULL, note_owner);
}

_Noreturn void _exit(int status)
{
    if (getpid() == owner)
        __gcov_dump();
    for (;;)
        syscall(SYS_exit_group, status);
}

int raise(int number)
{
    if (getpid() == owner) {
        __gcov_dump();
        __gcov_reset(); /* the process may continue */
    }
    return pthread_kill(pthread_self(), number);
}
