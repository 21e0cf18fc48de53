/*
 * Writes and parses the value of a lock's key. Other programs may write any value. If a single byte
 * differs from the format, the value is not redislock's.
 */
#include "lock/holder.h"

#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/secret.h"
#include "lua/scripts.h"

#define MAGIC            "redislock1"
#define BOOT_TOLERANCE_S 2  /* the clock is adjusted, and the times are rounded */
#define WORD_MAX         64 /* bytes of a name that are written */
#define NUMBER_MAX       INT64_C(999999999999999999) /* the sum of two numbers does not overflow */

_Static_assert(TOKEN_LENGTH == LUA_TOKEN_LENGTH, "the scripts recognize our tokens");
_Static_assert(WORD_MAX == LUA_PROGRAM_MAX,
               "holder_read_word recognizes a program that the scripts have cut");
_Static_assert(3 * 3 * WORD_MAX + TOKEN_LENGTH + 256 <= HOLDER_VALUE_MAX,
               "our value fits, with three encoded names and all numbers");

enum field { FORMAT, TOKEN, FENCE, KIND, START, TTL, HOST, BOOT, PID, USER, COMMAND, FIELD_COUNT };

struct span {
    const char *at;
    size_t length;
};

static bool is_plain_in_field(unsigned char byte)
{
    return byte > 0x20 && byte < 0x7f && byte != ':' && byte != '%';
}

/* --- Reading ---------------------------------------------------------------------------------- */

static bool split(const char *value, size_t length, struct span fields[FIELD_COUNT])
{
    size_t count = 0;
    size_t start = 0;
    for (size_t i = 0; i <= length; i++) {
        if (i < length && value[i] != ':')
            continue;
        if (count == FIELD_COUNT)
            return false;
        fields[count++] = (struct span){value + start, i - start};
        start = i + 1;
    }
    return count == FIELD_COUNT && fields[FORMAT].length == strlen(MAGIC) &&
           memcmp(fields[FORMAT].at, MAGIC, strlen(MAGIC)) == 0;
}

static bool read_number(struct span field, int64_t *number)
{
    *number = text_parse_number(field.at, field.length, NUMBER_MAX);
    return *number >= 0;
}

static bool decode_field(struct span field, char word[HOLDER_FIELD_MAX + 1])
{
    struct text text = text_over(word, HOLDER_FIELD_MAX + 1);
    return text_add_decoded(&text, field.at, field.length, is_plain_in_field) && !text.cut &&
           strlen(word) == text.length;
}

bool holder_read_word(const char *at, size_t length, char word[HOLDER_FIELD_MAX + 1])
{
    if (!decode_field((struct span){at, length}, word))
        return false;
    /* the scripts of all versions cut the encoded program, and compare the results */
    if (length > WORD_MAX - strlen("%XX"))
        word[text_whole_length(word, strlen(word))] = '\0';
    return true;
}

static bool read_token(struct span field, struct holder *holder)
{
    char token[HOLDER_FIELD_MAX + 1];
    size_t length = holder->kind == HOLDER_RESIDUE ? 0 : TOKEN_LENGTH;
    if (!decode_field(field, token) || strlen(token) != length)
        return false;
    memcpy(holder->token, token, length + 1);
    return true;
}

static bool read_kind(struct span field, struct holder *holder)
{
    static const struct {
        const char *word;
        enum holder_kind kind;
    } kinds[] = {{"held", HOLDER_HELD},
                 {"shared", HOLDER_SHARED},
                 {"slot", HOLDER_SLOT},
                 {"granted", HOLDER_GRANTED},
                 {"residue", HOLDER_RESIDUE}};
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        size_t length = strlen(kinds[i].word);
        if (field.length < length || memcmp(kinds[i].word, field.at, length) != 0)
            continue;
        struct span number = {field.at + length, field.length - length};
        int64_t slot = 0;
        if (number.length > 0 && (!read_number(number, &slot) || slot > HOLDER_SLOTS_MAX))
            return false;
        holder->kind = kinds[i].kind;
        holder->slot = (int)slot;
        return true;
    }
    return false;
}

void holder_parse(const char *value, size_t length, struct holder *holder)
{
    struct span fields[FIELD_COUNT];
    memset(holder, 0, sizeof(*holder));
    if (length > HOLDER_VALUE_MAX || !split(value, length, fields))
        return;
    if (!read_kind(fields[KIND], holder) || !read_token(fields[TOKEN], holder) ||
        !read_number(fields[FENCE], &holder->fence) ||
        !read_number(fields[START], &holder->start_ms) ||
        !read_number(fields[TTL], &holder->ttl_ms) || !decode_field(fields[HOST], holder->host) ||
        !decode_field(fields[BOOT], holder->boot) || !read_number(fields[PID], &holder->pid) ||
        !decode_field(fields[USER], holder->user) ||
        !decode_field(fields[COMMAND], holder->command))
        memset(holder, 0, sizeof(*holder));
    else if (holder->kind == HOLDER_RESIDUE && holder->fence == 0)
        holder->kind = HOLDER_PAUSE;
    memcpy(holder->stored_host, holder->host, sizeof(holder->host));
    memcpy(holder->stored_command, holder->command, sizeof(holder->command));
}

void holder_hide_secrets(struct holder *holder)
{
    secret_hide(holder->host, strlen(holder->host));
    secret_hide(holder->user, strlen(holder->user));
    secret_hide(holder->command, strlen(holder->command));
}

/* --- This process ----------------------------------------------------------------------------- */

void holder_read_host(char host[HOLDER_FIELD_MAX + 1])
{
    if (gethostname(host, HOLDER_FIELD_MAX) != 0 || host[0] == '\0')
        memcpy(host, "unknown", sizeof("unknown"));
    host[HOLDER_FIELD_MAX] = '\0'; /* missing if the name was cut */
}

/*
 * Identifies a boot of this host. The kernel has a random ID for this, but reading its file takes
 * longer.
 */
static int64_t boot_time_s(void)
{
    return (clock_wall_ms() - clock_boot_ms()) / 1000;
}

bool holder_is_on_this_host(const struct holder *holder)
{
    char host[HOLDER_FIELD_MAX + 1];
    holder_read_host(host);
    long long difference_s = strtoll(holder->boot, NULL, 10) - (long long)boot_time_s();
    return strncmp(holder->stored_host, host, WORD_MAX) == 0 && difference_s >= -BOOT_TOLERANCE_S &&
           difference_s <= BOOT_TOLERANCE_S;
}

/*
 * Finds the name of the user in the environment, because getpwuid(3) may ask a directory server and
 * hang. The name is only shown to people.
 */
static void read_user(char user[HOLDER_FIELD_MAX + 1])
{
    struct text text = text_over(user, HOLDER_FIELD_MAX + 1);
    unsigned long uid = getauxval(AT_EUID);
    const char *name = getenv("LOGNAME");
    if (name == NULL || *name == '\0')
        name = getenv("USER");
    if (name != NULL && *name != '\0')
        text_add(&text, name);
    else if (uid == 0)
        text_add(&text, "root");
    else
        text_addf(&text, "uid %lu", uid);
}

/* --- Writing ---------------------------------------------------------------------------------- */

/* Adds the fields from TTL to COMMAND. */
static void add_tail(struct text *text, const struct holder *holder)
{
    const char *const words[] = {holder->host, holder->boot, NULL, holder->user, holder->command};
    text_add_int(text, holder->ttl_ms);
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        text_add_char(text, ':');
        if (words[i] == NULL)
            text_add_int(text, holder->pid);
        else
            text_add_encoded(text, words[i],
                             (size_t)text_cut_length(words[i], strlen(words[i]), WORD_MAX),
                             is_plain_in_field);
    }
}

void holder_add_tail(struct text *text, int64_t ttl_ms, pid_t pid, const char *command)
{
    struct holder us = {.ttl_ms = ttl_ms, .pid = pid};
    struct text boot = TEXT_OVER(us.boot);
    struct text name = TEXT_OVER(us.command);
    const char *slash = strrchr(command, '/');
    text_add_int(&boot, boot_time_s());
    text_add(&name, slash != NULL && slash[1] != '\0' ? slash + 1 : command);
    holder_read_host(us.host);
    read_user(us.user);
    add_tail(text, &us);
}

void holder_add_with_fence(struct text *text, const struct text *value, int64_t fence)
{
    struct span fields[FIELD_COUNT];
    if (!split(value->at, value->length, fields))
        return;
    const char *rest = fields[FENCE].at + fields[FENCE].length;
    text_add_bytes(text, value->at, (size_t)(fields[FENCE].at - value->at));
    text_add_int(text, fence);
    text_add_bytes(text, rest, value->length - (size_t)(rest - value->at));
}

void holder_add_residue(struct text *text, const struct holder *holder)
{
    text_addf(text, MAGIC "::%lld:residue", (long long)holder->fence);
    if (holder->slot > 0)
        text_add_int(text, holder->slot);
    text_addf(text, ":%lld:", (long long)holder->start_ms);
    add_tail(text, holder);
}
