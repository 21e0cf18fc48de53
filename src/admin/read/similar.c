/*
 * Finds the names that are similar to a mistyped one. Two names are similar if there are only a few
 * typing errors between them, or if most of the shorter one is also the end of the other one, as
 * with "report" and "nightly-report".
 */
#include "admin/read/similar.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "admin/read/scan.h"
#include "base/clock.h"
#include "lock/keys.h"

#define STEPS_MAX  50 /* of 1000 keys */
#define TIME_MS    300
#define ERRORS_MAX 4
#define NAMES_MAX  3

struct candidate {
    size_t rank; /* the best one has the smallest */
    char name[KEYS_NAME_MAX + 1];
    char prefix[KEYS_PREFIX_MAX + 1];
};

struct search {
    const char *prefix;
    const char *name;
    int64_t until_ms;
    int steps;
    struct candidate best[NAMES_MAX];
};

static bool starts_word(const char *name, size_t at)
{
    return at == 0 || !isalnum((unsigned char)name[at - 1]);
}

static bool is_similar(const char *a, const char *b, size_t errors)
{
    size_t a_length = strlen(a);
    size_t b_length = strlen(b);
    size_t shorter = a_length < b_length ? a_length : b_length;
    if (errors <= ERRORS_MAX && errors <= shorter / 3)
        return true;
    for (size_t same = shorter; same > shorter / 2; same--) {
        size_t a_start = a_length - same;
        size_t b_start = b_length - same;
        if (starts_word(a, a_start) && starts_word(b, b_start) &&
            strcasecmp(a + a_start, b + b_start) == 0)
            return true;
    }
    return false;
}

static bool is_in_time(const struct search *search)
{
    return clock_boot_ms() < search->until_ms;
}

/* Inserts a similar name into the best ones. */
static bool add_name(void *context, const char *prefix, const char *name)
{
    struct search *search = context;
    size_t errors = text_distance(search->name, name);
    bool has_other_prefix = strcmp(prefix, search->prefix) != 0;
    struct candidate new = {.rank = 2 * errors + has_other_prefix};
    struct text new_name = TEXT_OVER(new.name);
    struct text new_prefix = TEXT_OVER(new.prefix);
    /* --unlock or --pause has just stored a record for the name itself */
    bool is_same = strcmp(search->name, name) == 0 && !has_other_prefix;
    if (is_same || !is_similar(search->name, name, errors))
        return is_in_time(search);
    text_add(&new_name, name);
    text_add(&new_prefix, prefix);
    for (size_t i = 0; i < NAMES_MAX; i++) {
        struct candidate old = search->best[i];
        if (strcmp(old.name, new.name) == 0 && strcmp(old.prefix, new.prefix) == 0)
            break;
        if (old.name[0] != '\0' && old.rank <= new.rank)
            continue;
        search->best[i] = new;
        new = old;
    }
    return is_in_time(search);
}

static bool end_step(void *context)
{
    struct search *search = context;
    return ++search->steps < STEPS_MAX && is_in_time(search);
}

/* Returns true if the key is only what --unlock or --pause has left of another typing error. */
static bool is_mistyped(const struct inspector *inspector, const struct candidate *candidate,
                        const struct deadline *deadline)
{
    struct keys keys;
    keys_make(&keys, candidate->prefix, candidate->name, "");
    const struct script_call call = lock_state_call(&keys);
    const struct reply *reply;
    if (script_run(inspect_server(inspector, INSPECT_ANY_NODE), &reply, deadline, &call) !=
        NO_FAILURE)
        return false;
    struct lock_state *state = malloc(sizeof(*state));
    bool is_unused = state != NULL && lock_state_parse(state, reply) && !lock_state_exists(state);
    free(state);
    return is_unused;
}

static void add_best(struct text *text, const struct inspector *inspector,
                     const struct search *search)
{
    const struct deadline deadline = {clock_boot_ms() + TIME_MS, -1};
    for (size_t i = 0; i < NAMES_MAX && search->best[i].name[0] != '\0'; i++) {
        const struct candidate *candidate = &search->best[i];
        if (is_mistyped(inspector, candidate, &deadline))
            continue;
        text_addf(text, "%s%s", text->length > 0 ? ", " : "", candidate->name);
        if (strcmp(candidate->prefix, search->prefix) != 0)
            text_addf(text, " (--prefix %s)", candidate->prefix);
    }
}

const char *similar_names(struct inspector *inspector, const char *prefix, const char *name)
{
    static char storage[NAMES_MAX * (sizeof(struct candidate) + sizeof(",  (--prefix )"))];
    struct text text = TEXT_OVER(storage);
    struct search search = {.prefix = prefix, .name = name, .until_ms = clock_boot_ms() + TIME_MS};
    const struct scan_search to = {add_name, end_step, &search, NULL};
    const struct deadline deadline = {search.until_ms, -1};
    size_t nodes;
    inspect_ask_once(inspector, true);
    if (inspect_find_nodes(inspector, &nodes, &deadline) != NO_FAILURE)
        nodes = 0;
    for (size_t i = 0; i < nodes && search.steps < STEPS_MAX && is_in_time(&search); i++)
        (void)scan_names(inspector, i, &to, TIME_MS);
    add_best(&text, inspector, &search);
    inspect_ask_once(inspector, false);
    return text.at;
}
