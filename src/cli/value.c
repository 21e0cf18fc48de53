/*
 * Parses durations and signal names. Durations are computed with integers, so that they are exact
 * and do not depend on the locale.
 */
#include "cli/value.h"

#include <signal.h>
#include <stddef.h>
#include <string.h>

#include "base/text.h"

#define SIGNAL_MAX     64
#define BLANKS         " \t"
#define UNIT_NAMES_MAX 6

/* Returns the milliseconds of a unit, or 0 if the first `length` bytes are not a unit. */
static int64_t unit_ms(const char *unit, size_t length)
{
    static const struct {
        const char *names[UNIT_NAMES_MAX];
        int64_t ms;
    } units[] = {{{"ms"}, 1},
                 {{"", "s", "sec", "secs", "second", "seconds"}, 1000},
                 {{"m", "min", "mins", "minute", "minutes"}, 60 * 1000},
                 {{"h", "hr", "hrs", "hour", "hours"}, 60 * 60 * 1000},
                 {{"d", "day", "days"}, 24 * 60 * 60 * 1000},
                 {{"w", "week", "weeks"}, 7 * 24 * 60 * 60 * 1000}};

    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        for (size_t j = 0; j < UNIT_NAMES_MAX && units[i].names[j] != NULL; j++) {
            if (strlen(units[i].names[j]) == length &&
                text_equal_any_case(unit, units[i].names[j], length))
                return units[i].ms;
        }
    }
    return 0;
}

/*
 * Returns 0.DIGITS units in milliseconds. Rounding up at each digit gives the same result as
 * rounding up at the end.
 */
static int64_t fraction_ms(const char *digits, size_t count, int64_t unit)
{
    int64_t ms = 0;
    while (count-- > 0)
        ms = ((digits[count] - '0') * unit + ms + 9) / 10;
    return ms;
}

bool value_parse_duration(const char *text, int64_t *duration_ms, const char **why)
{
    static const char digits[] = "0123456789";
    int64_t total = 0;
    int64_t unit_before = INT64_MAX;
    text += strspn(text, BLANKS);
    const char *at = text;
    do { /* for each part of a duration such as 1h30m */
        size_t count = strspn(at, digits);
        const char *decimals = at + count + (at[count] == '.' ? 1 : 0);
        size_t decimal_count = at[count] == '.' ? strspn(decimals, digits) : 0;
        const char *name = decimals + decimal_count + strspn(decimals + decimal_count, BLANKS);
        size_t name_length = strcspn(name, "0123456789." BLANKS);
        int64_t unit = unit_ms(name, name_length);
        bool lacks_unit = name_length == 0 && (at != text || *name != '\0'); /* 1h30 */
        if (count + decimal_count == 0 || unit == 0 || unit >= unit_before || lacks_unit) {
            *why = "is not a duration such as 90s, 5min or 1h30m";
            return false;
        }
        if (at == text && name_length == 1 && *name == 'M') { /* but 1H30M is clear */
            *why = "may mean minutes or months; write m for minutes, or d for days";
            return false;
        }
        int64_t whole = count > 0 ? text_parse_number(at, count, DURATION_MAX_MS / unit) : 0;
        total += whole * unit + fraction_ms(decimals, decimal_count, unit);
        if (whole < 0 || total > DURATION_MAX_MS) {
            *why = "is longer than 3650d";
            return false;
        }
        unit_before = unit;
        at = name + name_length + strspn(name + name_length, BLANKS);
    } while (*at != '\0');
    *duration_ms = total;
    return true;
}

/* Not every C library has functions for the names of signals. */
static const struct {
    char name[8];
    int number;
} names[] = {
    {"HUP", SIGHUP},       {"INT", SIGINT},   {"QUIT", SIGQUIT},     {"ILL", SIGILL},
    {"TRAP", SIGTRAP},     {"ABRT", SIGABRT}, {"IOT", SIGABRT},      {"BUS", SIGBUS},
    {"FPE", SIGFPE},       {"KILL", SIGKILL}, {"USR1", SIGUSR1},     {"SEGV", SIGSEGV},
    {"USR2", SIGUSR2},     {"PIPE", SIGPIPE}, {"ALRM", SIGALRM},     {"TERM", SIGTERM},
    {"CHLD", SIGCHLD},     {"CLD", SIGCHLD},  {"CONT", SIGCONT},     {"STOP", SIGSTOP},
    {"TSTP", SIGTSTP},     {"TTIN", SIGTTIN}, {"TTOU", SIGTTOU},     {"URG", SIGURG},
    {"XCPU", SIGXCPU},     {"XFSZ", SIGXFSZ}, {"VTALRM", SIGVTALRM}, {"PROF", SIGPROF},
    {"WINCH", SIGWINCH},   {"IO", SIGIO},     {"POLL", SIGIO},       {"PWR", SIGPWR},
    {"SYS", SIGSYS},
#ifdef SIGSTKFLT
    {"STKFLT", SIGSTKFLT},
#endif
};

/*
 * Converts the part after RTMIN or RTMAX, which is empty or consists of `sign` and a number.
 * Returns -1 on failure.
 */
static int realtime_offset(const char *text, char sign)
{
    if (text[0] == '\0')
        return 0;
    return text[0] == sign ? (int)text_parse_number(text + 1, strlen(text + 1), SIGRTMAX - SIGRTMIN)
                           : -1;
}

static int find_signal(const char *name)
{
    const char *after_min = text_after(name, "RTMIN");
    const char *after_max = text_after(name, "RTMAX");
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const char *rest = text_after(name, names[i].name);
        if (rest != NULL && *rest == '\0')
            return names[i].number;
    }
    if (after_min != NULL && realtime_offset(after_min, '+') >= 0)
        return SIGRTMIN + realtime_offset(after_min, '+');
    if (after_max != NULL && realtime_offset(after_max, '-') >= 0)
        return SIGRTMAX - realtime_offset(after_max, '-');
    return 0;
}

const char *value_signal_name(int number)
{
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (names[i].number == number)
            return names[i].name;
    }
    return NULL;
}

bool value_parse_signal(const char *text, int *number)
{
    const char *name = text_after(text, "SIG");
    int found = (int)text_parse_number(text, strlen(text), SIGNAL_MAX);
    if (found < 0)
        found = find_signal(name != NULL ? name : text);
    if (found < 1)
        return false;
    *number = found;
    return true;
}
