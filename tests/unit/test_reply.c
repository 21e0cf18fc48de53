/*
 * Reading replies: numbers, their limits, and replies that are refused.
 */
#include "redis/reply.h"

#include "check.h"

static struct reply integer(int64_t number)
{
    return (struct reply){.kind = REPLY_INTEGER, .integer = number};
}

static struct reply string(const char *bytes)
{
    return (struct reply){.kind = REPLY_STRING, .bytes = bytes, .length = strlen(bytes)};
}

static void takes(struct reply reply, int64_t expected, const char *what)
{
    int64_t number = 4711;
    CHECK(reply_number(&reply, &number), "%s is a number", what);
    CHECK_INT(number, expected, "value of %s", what);
}

static void refuses(struct reply reply, const char *what)
{
    int64_t number = 4711;
    CHECK(!reply_number(&reply, &number), "%s is not a number", what);
    CHECK_INT(number, 4711, "%s does not change the number", what);
}

/* A server may send any number, but a sum of several numbers must not overflow. */
static void test_limits(void)
{
    takes(integer(REPLY_NUMBER_MAX), INT64_C(9007199254740992), "the largest integer");
    takes(integer(-REPLY_NUMBER_MAX), INT64_C(-9007199254740992), "the smallest integer");
    takes(string("9007199254740992"), INT64_C(9007199254740992), "the largest in digits");
    refuses(integer(REPLY_NUMBER_MAX + 1), "an integer above it");
    refuses(integer(INT64_MAX), "the last integer of all");
    refuses(integer(INT64_MIN), "the first integer of all");
    refuses(string("9007199254740993"), "one more in digits");
    refuses(string("9223372036854775807"), "the last in digits");
    refuses(string("99999999999999999999"), "more than fits");
    refuses(string("-99999999999999999999"), "less than fits");
}

static void test_forms(void)
{
    takes(integer(0), 0, "0");
    takes(string("42"), 42, "42 in digits");
    takes(string("-1"), -1, "-1 in digits");
    refuses(string(""), "the empty string");
    refuses(string("x"), "a letter");
    refuses(string("42x"), "a number with a letter behind");
    refuses((struct reply){.kind = REPLY_STRING, .bytes = "42\0x", .length = 4},
            "a number with a NUL behind");
    refuses((struct reply){.kind = REPLY_STATUS, .bytes = "42", .length = 2}, "a status");
    refuses((struct reply){.kind = REPLY_NIL}, "nil");
    refuses((struct reply){.kind = REPLY_ARRAY}, "an array");
}

/* Strings and integers are stored in different fields of a reply. */
static void test_reader(void)
{
    static const char bytes[] = "*2\r\n:7\r\n$1\r\n8\r\n";
    struct reply_reader *reader = reply_reader_open();
    const struct reply *reply = NULL;
    CHECK(reader != NULL && reply_reader_feed(reader, bytes, sizeof(bytes) - 1),
          "the reader accepts data");
    CHECK_INT(reply_reader_next(reader, &reply), REPLY_READER_DONE,
              "the reader returns a complete reply");
    CHECK_INT(reply->count, 2, "the reply has two items");
    takes(reply->items[0], 7, "the integer");
    takes(reply->items[1], 8, "the string");
    reply_reader_close(reader);
}

static enum reply_reader_result read_first(const char *bytes)
{
    const struct reply *reply;
    struct reply_reader *reader = reply_reader_open();
    enum reply_reader_result result = REPLY_READER_BROKEN;
    if (reader != NULL && reply_reader_feed(reader, bytes, strlen(bytes)))
        result = reply_reader_next(reader, &reply);
    reply_reader_close(reader);
    return result;
}

static void test_refused(void)
{
    static const char *const refused[] = {
        ",1.5\r\n",
        ",inf\r\n",
        "#t\r\n",
        "#f\r\n",
        "_\r\n",
        "(12345\r\n",
        "~1\r\n:1\r\n",
        "%1\r\n:1\r\n:2\r\n",
        "|1\r\n:1\r\n:2\r\n",
        ">1\r\n:1\r\n",
        "=5\r\ntxt:a\r\n",
        "*2\r\n:1\r\n,1\r\n",
        "*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n"};
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
        CHECK_INT(read_first(refused[i]), REPLY_READER_BROKEN,
                  "RESP3 and too many levels are refused: %zu", i + 1);
    CHECK_INT(read_first("*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n*1\r\n:1\r\n"), REPLY_READER_DONE,
              "seven nested arrays are accepted");
    /* a 64-bit program waits for the rest; in a 32-bit program, the length overflows in hiredis */
    CHECK(read_first("$4294967295\r\nabc\r\n") != REPLY_READER_DONE,
          "a string of 4 GiB is not complete after three bytes");
    CHECK_INT(read_first("$-1\r\n"), REPLY_READER_DONE, "a missing string is accepted");
    CHECK_INT(read_first("*-1\r\n"), REPLY_READER_DONE, "a missing array is accepted");
}

int main(void)
{
    test_refused();
    test_limits();
    test_forms();
    test_reader();
    return check_done();
}
