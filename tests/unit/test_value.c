/*
 * Texts that are durations or signals, and their values.
 */
#include "cli/value.h"

#include <signal.h>

#include "check.h"

#define NOT_A_DURATION "is not a duration such as 90s, 5min or 1h30m"
#define MAY_BE_MONTHS  "may mean minutes or months; write m for minutes, or d for days"
#define TOO_LONG       "is longer than 3650d"

static void accepts(const char *text, int64_t expected_ms)
{
    int64_t ms = -1;
    const char *why = NULL;
    bool good = value_parse_duration(text, &ms, &why);
    CHECK(good && why == NULL, "'%s' is a duration", text);
    CHECK_INT(ms, expected_ms, "'%s' in milliseconds", text);
}

static void refuses(const char *text, const char *expected_why)
{
    int64_t ms = 4711;
    const char *why = NULL;
    CHECK(!value_parse_duration(text, &ms, &why), "'%s' is refused", text);
    CHECK_STRING(why, expected_why, "'%s' is refused with a reason", text);
    CHECK_INT(ms, 4711, "'%s' does not change the output", text);
}

static void test_units(void)
{
    accepts("90", 90000);
    accepts("0", 0);
    accepts("0s", 0);
    accepts("500ms", 500);
    accepts("1s", 1000);
    accepts("2m", 120000);
    accepts("3h", 10800000);
    accepts("1d", 86400000);
    accepts("007", 7000);

    accepts("1sec", 1000);
    accepts("90secs", 90000);
    accepts("1min", 60000);
    accepts("5mins", 300000);
    accepts("1.5hour", 5400000);
    accepts("2hours", 7200000);
    accepts("1day", 86400000);
    accepts("2days", 172800000);
}

static void test_parts(void)
{
    accepts("1h30m", 5400000);
    accepts("1H30M", 5400000);
    accepts(" 1 week 2D ", 777600000);
    refuses("1M", MAY_BE_MONTHS);
    refuses(" 1 M 2d", MAY_BE_MONTHS);
    accepts("5m05s", 305000);
    accepts("1d02h", 93600000);
    accepts("1day2hours3mins4.5s", 93784500);
    accepts("1s500ms", 1500);
    accepts("3649d24h", DURATION_MAX_MS);
    refuses("3650d1ms", TOO_LONG);
}

static void test_decimals(void)
{
    accepts("1.5", 1500);
    accepts("0.5s", 500);
    accepts(".5", 500);
    accepts("5.", 5000);
    accepts("1.0ms", 1);
    accepts("0.001", 1);
    accepts("1.5h", 5400000);
    accepts("0.1d", 8640000);
    accepts("0.0000003125d", 27); /* ten decimals, the most that give whole milliseconds */
    accepts("0.50000000000000000000000000000000000000s", 500);
}

static void test_limits(void)
{
    accepts("3650d", DURATION_MAX_MS);
    accepts("315360000", DURATION_MAX_MS);
    accepts("315360000000ms", DURATION_MAX_MS);
    refuses("3650.1d", TOO_LONG);
    refuses("3651d", TOO_LONG);
    refuses("315360000001ms", TOO_LONG);
    refuses("9223372036854775807", TOO_LONG);
    refuses("9223372036854775808", TOO_LONG);
    refuses("9223372036854775808ms", TOO_LONG);
    refuses("18446744073709551617", TOO_LONG);
    refuses("100000000000000000000", TOO_LONG);
    refuses("99999999999999999999999999999999999999999999d", TOO_LONG);
}

static void test_rounding_up(void)
{
    accepts("9.999999999", 10000);
    accepts("0.0004", 1);
    accepts("1.5ms", 2);
    accepts("0.00001m", 1);
    accepts("0.3333333333333333333333333333333333333333333d", 28800000);
    accepts("0.00000000001d", 1);
    accepts("0.00000003125d", 3); /* 2.7 ms */
    accepts("0.00000002314814814814814814814814814814814814d", 2);
    accepts("0.00000002314814814814814814814814814814814815d", 3);
    accepts("0.99999999999999999999", 1000);
    refuses("3650.00000000000000000001d", TOO_LONG);
}

static void test_junk(void)
{
    static const char *const junk[] = {
        "",       " ",    "-1",   "+1",         "1e3",  "1e20", "5\n",   ".",    ".s",   "s",
        "ms",     "m5",   "5x",   "5ss",        "5mss", "5hs",  "5s5m",  "1..5", "1.5.", "1,5",
        "0x10",   "inf",  "nan",  "5\xc2\xb5s", "--",   "1.-5", "1_000", "1h30", "5m5m", "infinite",
        "1..5ms", "1h m", "1 30", "1h 30",      "1 .5", "5m s", "1d1w"};
    for (size_t i = 0; i < sizeof junk / sizeof junk[0]; i++)
        refuses(junk[i], NOT_A_DURATION);
}

static void signal_is(const char *text, int expected)
{
    int number = -1;
    CHECK_INT(value_parse_signal(text, &number), expected > 0, "signal '%s'", text);
    CHECK_INT(number, expected > 0 ? expected : -1, "number of signal '%s'", text);
}

static void test_signals(void)
{
    signal_is("TERM", SIGTERM);
    signal_is("SIGTERM", SIGTERM);
    signal_is("sigterm", SIGTERM);
    signal_is("Hup", SIGHUP);
    signal_is("USR2", SIGUSR2);
    signal_is("VTALRM", SIGVTALRM);
    signal_is("15", 15);
    signal_is("1", 1);
    signal_is("64", 64);
    signal_is("RTMIN", SIGRTMIN);
    signal_is("SIGRTMIN+3", SIGRTMIN + 3);
    signal_is("rtmax-1", SIGRTMAX - 1);
    signal_is("RTMAX", SIGRTMAX);
    static const char *const bad[] = {"",        "0",       "65",     "-1",       "-9",
                                      "015x",    "TER",     "TERMX",  "SIG",      "SIGSIGTERM",
                                      "RTMIN-1", "RTMAX+1", "RTMIN+", "RTMIN+99", "RTMIN+x",
                                      " TERM",   "15 ",     "100"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        signal_is(bad[i], 0);

    CHECK_STRING(value_signal_name(SIGTERM), "TERM", "name of SIGTERM");
    CHECK_STRING(value_signal_name(SIGRTMIN), NULL, "name of a real-time signal");
}

int main(void)
{
    test_units();
    test_parts();
    test_decimals();
    test_limits();
    test_rounding_up();
    test_junk();
    test_signals();
    return check_done();
}
