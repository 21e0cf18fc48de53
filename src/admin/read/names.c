/*
 * Collects, sorts and reads the locks that match the GLOB of --list. A server could return names
 * forever, so the number of names and the time for SCAN are limited. Memory grows with the locks
 * that match, not with the other keys of the database.
 */
#include "admin/read/names.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "admin/read/scan.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/text.h"

#define NAMES_MAX    131072
#define CAPACITY_MAX (NAMES_MAX + NAMES_MAX / 8) /* with room for duplicates; at most 85 MB */
#define SEARCH_TIMES 30 /* the time limit of a search, in time limits of one step */
#define SEARCH_SHARE 20 /* the live view searches for 1/20 of the time */

static const char no_memory[] = "out of memory";
static const char too_many[] = "there are too many locks; give a GLOB that matches fewer of them";

/* `name` is the lock that is missing; NULL: it is more than one. */
static void add_gap(struct names *names, enum failure result, const char *name, const char *reason)
{
    struct gaps *gaps = &names->gaps;
    struct text why = {gaps->why, strlen(gaps->why), sizeof(gaps->why), false};
    text_add(&why, why.length > 0 ? "; " : "");
    if (name != NULL)
        text_addf(&why, "%s: ", name);
    text_add(&why, reason);
    if (gaps->result == NO_FAILURE)
        gaps->result = result;
}

/* Ends the list at a limit, with the exit status of a late answer. Returns false. */
static bool end_early(struct names *names, const char *reason)
{
    add_gap(names, FAILURE_LATE, NULL, reason);
    return false;
}

static int compare_names(const void *a, const void *b)
{
    const struct name *left = a;
    const struct name *right = b;
    return strcmp(left->text, right->text);
}

/*
 * SCAN can return a key twice, a lock has several keys, and a slot that is being moved is on two
 * nodes.
 */
static void sort_and_remove_duplicates(struct names *names)
{
    size_t kept = 0;
    if (names->count == 0)
        return;
    qsort(names->at, names->count, sizeof(*names->at), compare_names);
    for (size_t i = 1; i < names->count; i++) {
        if (strcmp(names->at[kept].text, names->at[i].text) == 0)
            free(names->at[i].text);
        else
            names->at[++kept] = names->at[i];
    }
    names->count = kept + 1;
}

/* Returns false if it has dropped names, because there are more than NAMES_MAX different ones. */
static bool sort_and_limit(struct names *names)
{
    sort_and_remove_duplicates(names);
    if (names->count <= NAMES_MAX)
        return true;
    while (names->count > NAMES_MAX)
        free(names->at[--names->count].text);
    return end_early(names, too_many);
}

/* Makes room for one more name. */
static bool reserve(struct names *names)
{
    if (names->count < names->capacity)
        return true;
    if (!sort_and_limit(names))
        return false;
    if (names->count < names->capacity / 8 * 7 || names->capacity == CAPACITY_MAX)
        return true;
    size_t capacity = names->capacity == 0 ? 64 : names->capacity * 2;
    if (capacity > CAPACITY_MAX)
        capacity = CAPACITY_MAX;
    struct name *at = realloc(names->at, capacity * sizeof(*at));
    if (at == NULL)
        return end_early(names, no_memory);
    names->at = at;
    names->capacity = capacity;
    return true;
}

static bool add_name(void *context, const char *prefix, const char *name)
{
    struct names *names = context;
    const char *pattern = names->inspection->config->pattern;
    (void)prefix;
    if (pattern != NULL && fnmatch(pattern, name, 0) != 0)
        return true;
    if (!reserve(names))
        return false;
    char *copy = strdup(name);
    if (copy == NULL)
        return end_early(names, no_memory);
    names->at[names->count++] = (struct name){copy, names->node};
    return true;
}

static void show_progress(size_t found)
{
    char storage[64];
    struct text text = TEXT_OVER(storage);
    text_addf(&text, "looking through the keys, %zu found", found);
    log_status(text.at);
}

static bool end_step(void *context)
{
    struct names *names = context;
    if (names->shows_progress)
        show_progress(names->count);
    return clock_boot_ms() < names->until_ms ||
           end_early(names,
                     "the server has not finished SCAN in time; use a larger --connect-timeout");
}

void names_free(struct names *names)
{
    for (size_t i = 0; i < names->count; i++)
        free(names->at[i].text);
    free(names->at);
}

/*
 * Collects the names. Returns NO_FAILURE also if some nodes of a cluster do not answer. On failure,
 * `gaps.why` is the reason.
 */
static enum failure collect(struct names *names)
{
    const struct scan_search to = {add_name, end_step, names, names->inspection->config->prefix};
    struct inspector *inspector = names->inspection->inspector;
    int64_t step_ms = names->inspection->config->connect_timeout_ms;
    const struct deadline deadline = {clock_boot_ms() + step_ms, -1};
    size_t nodes;
    size_t failed = 0;
    names->until_ms = clock_boot_ms() + SEARCH_TIMES * step_ms;
    enum failure result = inspect_find_nodes(inspector, &nodes, &deadline);
    if (result != NO_FAILURE) {
        add_gap(names, result, NULL, inspect_why(inspector));
        return result;
    }
    for (; names->node < nodes && result != FAILURE_INTERRUPTED; names->node++) {
        result = scan_names(inspector, names->node, &to, step_ms);
        if (result == NO_FAILURE || result == FAILURE_INTERRUPTED)
            continue;
        failed++;
        names->gaps.lost[names->node] = true;
        add_gap(names, result, NULL, inspect_why(inspector));
        inspect_ask_once(inspector, true);
        if (failure_is(result, FAILURE_OS))
            return result; /* the failure of this host, not of the node */
    }
    (void)sort_and_limit(names);
    return failed == nodes ? names->gaps.result : NO_FAILURE;
}

/* The same for a GLOB without wildcards, which does not need a search. */
static enum failure collect_one(struct names *names, const char *name)
{
    const struct inspection *inspection = names->inspection;
    const struct deadline deadline = {clock_boot_ms() + inspection->config->connect_timeout_ms, -1};
    if (name[0] == '\0' || strlen(name) > KEYS_NAME_MAX)
        return NO_FAILURE;
    /* as with a search, nothing is printed if the server does not work */
    enum failure result =
        inspect_read(inspection->inspector, INSPECT_ANY_NODE, name, inspection->state, &deadline);
    if (result != NO_FAILURE && result != FAILURE_NOT_A_LOCK) {
        add_gap(names, result, NULL, inspect_why(inspection->inspector));
        return result;
    }
    (void)add_name(names, inspection->config->prefix, name);
    return NO_FAILURE;
}

enum failure names_refresh(struct names *names)
{
    int64_t began_ms = clock_boot_ms();
    struct names fresh = {.inspection = names->inspection, .shows_progress = names->shows_progress};
    names->next = 0;
    names->others = 0;
    names->batch_start = 0;
    names->batch.count = 0;
    if (began_ms < names->next_search_ms)
        return NO_FAILURE;
    const char *pattern = names->inspection->config->pattern;
    bool is_one = pattern != NULL && strpbrk(pattern, "*?[\\") == NULL;
    enum failure result = is_one ? collect_one(&fresh, pattern) : collect(&fresh);
    if (result != NO_FAILURE) {
        names->next = names->count;
        names->gaps = fresh.gaps;
        names_free(&fresh);
        return result;
    }
    names_free(names);
    *names = fresh;
    int64_t now_ms = clock_boot_ms();
    bool complete = fresh.gaps.result == NO_FAILURE; /* a missing node may soon answer again */
    names->next_search_ms = now_ms + (now_ms - began_ms) * (complete ? SEARCH_SHARE : 1);
    return NO_FAILURE;
}

static enum failure read_lock(struct names *names, size_t position, size_t end, int64_t limit_ms)
{
    struct inspection *inspection = names->inspection;
    if (position >= names->batch_start + names->batch.count) {
        names->batch_start = position;
        names->batch = (struct batch){
            .inspector = inspection->inspector,
            .prefix = inspection->config->prefix,
            .names = &names->at[position],
            .count = end - position < BATCH_MAX ? end - position : BATCH_MAX,
        };
    }
    enum failure result =
        batch_read(&names->batch, position - names->batch_start, inspection->state, limit_ms);
    waiting_end(&inspection->waiting);
    return result == NO_FAILURE && !lock_state_exists(inspection->state) ? FAILURE_NOT_A_LOCK
                                                                         : result;
}

const char *names_read_next(struct names *names, size_t end, int64_t limit_ms)
{
    struct gaps *gaps = &names->gaps;
    while (names->next < end) {
        size_t i = names->next++;
        const struct name *name = &names->at[i];
        if (gaps->lost[name->node])
            continue;
        enum failure result = read_lock(names, i, end, limit_ms);
        if (result == NO_FAILURE)
            return name->text;
        if (result == FAILURE_NOT_A_LOCK) {
            names->others++;
            continue;
        }
        const char *why = inspect_why(names->inspection->inspector);
        inspect_ask_once(names->inspection->inspector, true);
        gaps->lost[name->node] = inspect_no_answer(result);
        if (!failure_info(result)->is_temporary) {
            names->next = names->count; /* the others cannot be read either */
            add_gap(names, result, NULL, why);
        } else if (gaps->lost[name->node] || gaps->locks++ == 0) {
            add_gap(names, result, gaps->lost[name->node] ? NULL : name->text, why);
        }
    }
    return NULL;
}
