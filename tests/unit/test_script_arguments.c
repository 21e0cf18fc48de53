/* A call of a script must not reach the server if one of its arguments was forgotten. */
#include "redis/script.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "check.h"

/* Calls CHECK in a child process. Each bit of `given` stands for an argument. */
static bool call_aborts(unsigned given)
{
    static char name[] = "lock:job";
    const struct text key = {.at = name, .length = strlen(name)};
    const struct text keys[] = {key, key, key, key};
    struct script_call call = {.script = &SCRIPT_CHECK, .keys = keys};
    for (unsigned i = 0; i < CHECK_ARG_COUNT; i++)
        if (given & (1U << i))
            call.arguments[i] = script_word("");

    pid_t child = fork();
    if (child == 0) {
        struct url url;
        const char *why;
        const struct reply *reply;
        (void)prctl(PR_SET_DUMPABLE, 0);
        close(STDERR_FILENO);
        if (url_parse("unix:///dev/null/no-server", &url, &why))
            (void)script_run(server_open(&(struct server_settings){.url = &url}), &reply,
                             &(struct deadline){clock_boot_ms() + 10000, -1}, &call);
        _exit(0);
    }
    int status = 0;
    (void)waitpid(child, &status, 0);
    return WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT;
}

int main(void)
{
    const unsigned all = (1U << CHECK_ARG_COUNT) - 1;
    CHECK(!call_aborts(all), "a call with all arguments does not abort, even if they are empty");
    CHECK(!call_aborts(0), "a call without arguments does not abort");
    for (unsigned i = 0; i < CHECK_ARG_COUNT; i++)
        CHECK(call_aborts(all & ~(1U << i)), "a call without ARGV[%u] aborts", i + 1);
    return check_done();
}
