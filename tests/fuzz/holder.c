/*
 * Fuzz target: the value of a lock, which any program may have written.
 *
 * A value that is not exactly in redislock's format must count as that of another program. The fields of other
 * values must be in their ranges, and the value must be the same after it was read and written.
 */
#include "fuzz.h"
#include "lock/holder.h"

#define KEPT 64 /* bytes of a word that are written */

static void check_word(const char *word)
{
    REQUIRE(memchr(word, '\0', HOLDER_FIELD_MAX + 1) != NULL);
}

static void check_ranges(const struct holder *holder)
{
    size_t token = strlen(holder->token);
    REQUIRE(holder->kind <= HOLDER_RESIDUE && holder->slot >= 0 &&
            holder->slot <= HOLDER_SLOTS_MAX);
    REQUIRE(holder->fence >= 0 && holder->start_ms >= 0 && holder->ttl_ms >= 0 && holder->pid >= 0);
    REQUIRE(token == (holder->kind >= HOLDER_PAUSE ? 0 : TOKEN_LENGTH));
    check_word(holder->host);
    check_word(holder->boot);
    check_word(holder->user);
    check_word(holder->command);
}

/* A long word is cut before the character that does not fit. */
static void check_same_word(const char *word, const char *copy)
{
    size_t kept = strlen(word) > KEPT ? text_whole_length(word, KEPT) : KEPT;
    REQUIRE(strncmp(word, copy, kept) == 0);
}

static void check_same(const struct holder *one, const struct holder *other)
{
    REQUIRE(one->slot == other->slot && one->start_ms == other->start_ms);
    REQUIRE(one->ttl_ms == other->ttl_ms && one->pid == other->pid);
    check_same_word(one->host, other->host);
    check_same_word(one->boot, other->boot);
    check_same_word(one->user, other->user);
    check_same_word(one->command, other->command);
}

/* Checks that another fencing token does not change the rest of the holder. */
static void check_other_fence(const char *value, size_t length, const struct holder *holder)
{
    char storage[HOLDER_VALUE_MAX + 32];
    struct text raised = TEXT_OVER(storage);
    struct text given = {.at = (char *)(uintptr_t)value, .length = length};
    struct holder again;
    holder_add_with_fence(&raised, &given, 4711);
    if (raised.length > HOLDER_VALUE_MAX)
        return;
    holder_parse(raised.at, raised.length, &again);
    REQUIRE(again.kind == (holder->kind == HOLDER_PAUSE ? HOLDER_RESIDUE : holder->kind));
    REQUIRE(again.fence == 4711);
    REQUIRE(strcmp(again.token, holder->token) == 0);
    check_same(holder, &again);
}

/* Checks the value during a minimum hold, which is the same except for the token. */
static void check_residue(const struct holder *holder)
{
    char storage[HOLDER_VALUE_MAX + 1];
    struct text residue = TEXT_OVER(storage);
    struct holder again;
    holder_add_residue(&residue, holder);
    if (residue.cut)
        return; /* words of another host can consist of encoded bytes only */
    REQUIRE(fuzz_is_visible(residue.at, residue.length) && strchr(residue.at, ' ') == NULL);
    holder_parse(residue.at, residue.length, &again);
    REQUIRE(again.kind == (holder->fence > 0 ? HOLDER_RESIDUE : HOLDER_PAUSE) &&
            again.token[0] == '\0');
    REQUIRE(again.fence == holder->fence);
    check_same(holder, &again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct holder nobody;
    char *value = fuzz_text(data, size);
    struct holder holder;
    memset(&holder, 0xa5, sizeof(holder));
    holder_parse(value, size, &holder);
    if (holder.kind == HOLDER_OTHER_PROGRAM) {
        REQUIRE(memcmp(&holder, &nobody, sizeof(nobody)) == 0);
    } else {
        REQUIRE(size <= HOLDER_VALUE_MAX);
        check_ranges(&holder);
        check_other_fence(value, size, &holder);
        check_residue(&holder);
    }
    free(value);
    return 0;
}
