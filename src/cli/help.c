/* Prints --help, -h and --version. The line for each option comes from the table in options.c. */
#include "cli/help.h"

#include <stdio.h>
#include <string.h>

#include "base/build.h"
#include "base/log.h"
#include "base/text.h"
#include "cli/options.h"

#define COLUMNS     80
#define HELP_COLUMN 26

static const char short_introduction[] =
    "Usage: redislock [OPTION]... NAME [--] COMMAND [ARG]...\n"
    "Run COMMAND while holding the lock NAME in Redis. DUR is a time such as 5m.\n";

/* With these lines, -h fills a terminal of 24 lines. */
static const char short_closing[] =
    "\n"
    "One run per night:  redislock --once 6h -w 4h nightly-report -- ./report.sh\n"
    "Show all jobs:      redislock --list\n"
    "Monitor a job:      redislock --status --within 26h nightly-report\n"
    "For all options, see 'redislock --help' and 'man redislock'.\n";

static const char introduction[] =
    "Usage: redislock [OPTION]... NAME [--] COMMAND [ARG]...\n"
    "       redislock [OPTION]... NAME -c 'SHELL LINE'\n"
    "       redislock --attach[=PID] NAME\n"
    "       redislock --acquire|--extend|--release|--check NAME [TOKEN]\n"
    "       redislock --status NAME... | --list [GLOB] | --unlock NAME | --doctor\n"
    "       redislock --pause DUR NAME | --resume NAME | --reset NAME | --forget NAME\n"
    "\n"
    "Run COMMAND while holding the lock NAME in Redis. While one host runs a job, no\n"
    "other host can start it.\n"
    "\n"
    "DUR is a number with the unit ms, s (default), m, h, d or w, such as 1h30m.\n";

static const char closing[] =
    "\n"
    "Exit status: that of the command, 128+N if signal N ended it, or\n"
    "  64   the command line is invalid\n"
    "  69   there is no working Redis server\n"
    "  70   there is a bug in redislock\n"
    "  71   the operating system reported an error\n"
    "  75   the lock is held, or the wait timed out (-E changes this)\n"
    "  76   the server's reply is invalid, or the key is not a lock\n"
    "  77   the server refused the login, a command or a certificate\n"
    "  78   a value in the environment or in a file is invalid\n"
    "  79   the lock was lost and the command was stopped\n"
    "  124  the command was stopped because of --max-runtime\n"
    "  126  COMMAND cannot be executed\n"
    "  127  COMMAND was not found\n"
    "\n"
    "The options in the first four groups, except --once, --attempts and --command,\n"
    "can also be set in the environment, such as REDISLOCK_WAIT=5m, and with the same\n"
    "lines in " REDISLOCK_CONFIG_FILE ".\n"
    "\n"
    "Examples:\n"
    "  redislock --once 6h -w 4h nightly-report -- ./report.sh\n"
    "  redislock -w 5m deploy -- ./deploy.sh\n"
    "  redislock --min-hold 1m backup -c 'cd /srv/shop && ./backup.sh'\n"
    "\n"
    "Full documentation: man redislock\n";

/* Prints a word of a help text, on a new line if there is no room. */
static void print_word(const char *word, size_t length, size_t *column)
{
    if (*column > HELP_COLUMN && *column + 1 + length > COLUMNS) {
        (void)printf("\n%*s", HELP_COLUMN, "");
        *column = HELP_COLUMN;
    } else if (*column > HELP_COLUMN) {
        (void)putchar(' ');
        *column += 1;
    }
    (void)printf("%.*s", (int)length, word);
    *column += length;
}

/* The shell completions parse this output. */
static void print_option(const struct option *option)
{
    char label[64];
    char default_value[64];
    struct text text = TEXT_OVER(label);
    size_t column = HELP_COLUMN;
    if (option->letter != '\0')
        text_addf(&text, "  -%c, --%s", option->letter, option->name);
    else
        text_addf(&text, "      --%s", option->name);
    if (option->value_name != NULL)
        text_addf(&text, option->flags & VALUE_OPTIONAL ? "[=%s]" : " %s", option->value_name);
    if (text.length + 2 > HELP_COLUMN)
        (void)printf("%s\n%*s", label, HELP_COLUMN, "");
    else
        (void)printf("%-*s", HELP_COLUMN, label);

    for (const char *word = option->help; *word != '\0'; word += strspn(word, " ")) {
        size_t length = strcspn(word, " ");
        print_word(word, length, &column);
        word += length;
    }
    if (option->default_value != NULL) {
        text = TEXT_OVER(default_value);
        text_addf(&text, "(default %s)", option->default_value);
        print_word(text.at, text.length, &column);
    }
    (void)putchar('\n');
}

enum exit_status help_print(void)
{
    (void)fputs(introduction, stdout);
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (options[i].heading != NULL)
            (void)printf("\n%s:\n", options[i].heading);
        print_option(&options[i]);
    }
    (void)fputs(closing, stdout);
    return output_finish();
}

enum exit_status help_print_short(void)
{
    (void)fputs(short_introduction, stdout);
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (options[i].flags & COMMON)
            print_option(&options[i]);
    }
    (void)fputs(short_closing, stdout);
    return output_finish();
}

enum exit_status help_print_version(void)
{
    (void)printf("redislock %s\n", build_version);
    return output_finish();
}
