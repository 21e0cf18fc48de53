/*
 * Connects to the servers of a mode for administrators, and runs the mode on each. The servers of a
 * quorum are inspected in order, so that their output is not mixed. But a thread for each of them
 * makes a first request at once, so that their timeouts pass at the same time.
 */
#include "admin/inspection.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin/print/json.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "command/session.h"

struct member {
    struct inspection inspection;
    struct lock_progress progress;
    atomic_bool has_turn; /* it may print messages */
    bool has_thread;
    pthread_t thread;
    enum failure first_result; /* of the last request before its turn */
};

static struct deadline request_deadline(const struct inspection *inspection)
{
    return (struct deadline){clock_boot_ms() + inspection->config->connect_timeout_ms, -1};
}

static enum failure read_lock(const struct inspection *inspection, const char *name)
{
    const struct deadline deadline = request_deadline(inspection);
    return inspect_read(inspection->inspector, INSPECT_ANY_NODE, name, inspection->state,
                        &deadline);
}

/* --- Requests --------------------------------------------------------------------------------- */

int inspection_report_failure(const struct inspection *inspection, const char *why,
                              enum failure result)
{
    const struct config *config = inspection->config;
    (void)fflush(stdout); /* keep the order if both go to the same file */
    if (config->server_count == 1 || !failure_info(result)->is_temporary)
        return report_failure(config, why, result);
    log_error("%s", why); /* the other servers may work */
    return report_failure_status(config, result);
}

static int end_request(struct inspection *inspection, enum failure result)
{
    waiting_end(&inspection->waiting);
    if (result == NO_FAILURE)
        return STATUS_OK;
    return inspection_report_failure(inspection, inspect_why(inspection->inspector), result);
}

int inspection_read(struct inspection *inspection, const char *name)
{
    return end_request(inspection, read_lock(inspection, name));
}

int inspection_change(struct inspection *inspection, const struct script_call *call,
                      int64_t *result)
{
    const struct deadline deadline = request_deadline(inspection);
    struct script_call with_keys = *call;
    struct keys keys;
    keys_make(&keys, inspection->config->prefix, inspection->config->name, "");
    with_keys.keys = keys.all;
    return end_request(inspection,
                       inspect_change(inspection->inspector, &with_keys, result, &deadline));
}

void inspection_print_json(struct inspection *inspection, const char *name)
{
    json_print_lock(name, inspection->state, !inspection->printed_json);
    inspection->printed_json = true;
}

void inspection_end_json(struct inspection *inspection)
{
    json_end_locks(!inspection->printed_json);
    inspection->printed_json = true;
}

/* --- Servers ---------------------------------------------------------------------------------- */

static void report_unavailable(void *context, const char *why)
{
    struct member *member = context;
    if (atomic_load(&member->has_turn))
        member->progress.unavailable(member->progress.context, why);
}

static void *make_first_request(void *context)
{
    struct member *member = context;
    member->first_result = read_lock(&member->inspection, ""); /* any name will do */
    return NULL;
}

static bool is_open(const struct member *member)
{
    return member->inspection.inspector != NULL && member->inspection.state != NULL;
}

static void open_member(struct member *member, const struct config *config, size_t index,
                        void *context)
{
    const struct server_settings server = session_server(config, &config->servers[index]);
    const struct lock_progress progress = {.unavailable = report_unavailable, .context = member};
    member->inspection = (struct inspection){
        .config = config,
        .index = index,
        .inspector = inspect_open(&server, config->prefix, &progress),
        .state = malloc(sizeof(struct lock_state)),
        .context = context,
    };
    member->progress = waiting_begin(&member->inspection.waiting, config);
}

/* If this fails, the server is first asked when it has its turn. */
static void start_thread(struct member *member)
{
    member->has_thread =
        is_open(member) && thread_start(&member->thread, make_first_request, member) == 0;
}

static void join_thread(struct member *member)
{
    atomic_store(&member->has_turn, true);
    if (member->has_thread)
        pthread_join(member->thread, NULL);
    member->has_thread = false;
}

static int inspect_member(struct member *member, inspection_function *inspect)
{
    if (!is_open(member)) {
        log_error("out of memory");
        return STATUS_OS;
    }
    join_thread(member);
    if (failure_info(member->first_result)->is_temporary)
        return end_request(&member->inspection, member->first_result);
    return inspect(&member->inspection);
}

/* A server that has not answered is not asked again, so it takes only one timeout. */
static const struct lock_state *read_before_turn(struct member *member)
{
    struct inspection *inspection = &member->inspection;
    if (!is_open(member) || failure_info(member->first_result)->is_temporary)
        return NULL;
    member->first_result = read_lock(inspection, inspection->config->name);
    waiting_end(&inspection->waiting);
    return member->first_result == NO_FAILURE ? inspection->state : NULL;
}

static size_t choose_first(const struct config *config, struct member *members,
                           inspection_choice *choose, void *context)
{
    const struct lock_state *states[CONFIG_SERVERS_MAX];
    for (size_t i = 0; i < config->server_count; i++)
        states[i] = read_before_turn(&members[i]);
    return choose(config, states, context);
}

static void print_server(const struct config *config, size_t index, bool is_first)
{
    char address[URL_SHOWN_MAX];
    char storage[URL_SHOWN_MAX + 16];
    struct text line = TEXT_OVER(storage);
    url_show(&config->servers[index], address, sizeof(address));
    if (config->json) {
        json_begin_server(address, is_first);
        return;
    }
    (void)fputs(is_first ? "" : "\n", stdout);
    text_addf(&line, "server %s", address);
    output_text(&line);
}

static struct tally inspect_members(const struct config *config, inspection_choice *choose,
                                    inspection_function *inspect, void *context, bool has_headings)
{
    const size_t count = config->server_count;
    struct member members[CONFIG_SERVERS_MAX] = {0};
    struct tally tally = {.failure = STATUS_OK};
    for (size_t i = 0; i < count; i++)
        open_member(&members[i], config, i, context);
    /* during a timeout between two servers, a removed holder would return to the first one */
    bool connects_first = config->mode == MODE_UNLOCK && count > 1;
    for (size_t i = connects_first ? 0 : 1; i < count && config->watch_ms == 0; i++)
        start_thread(&members[i]);
    for (size_t i = 0; i < count && connects_first; i++) {
        join_thread(&members[i]);
        waiting_end(&members[i].inspection.waiting);
    }
    size_t first = choose != NULL && count > 1 ? choose_first(config, members, choose, context) : 0;
    bool is_decided = false;
    int status = STATUS_OK;
    for (size_t turn = 0; turn < count; turn++) {
        const size_t i = (first + turn) % count;
        struct inspection *inspection = &members[i].inspection;
        if (!is_decided) {
            if (has_headings)
                print_server(config, i, turn == 0);
            status = inspect_member(&members[i], inspect);
            if (has_headings && config->json)
                json_end_server(inspection->printed_json, turn + 1 == count);
            is_decided = inspection->decides_for_all;
        } else { /* report a failed server, because it may have caused the refusal */
            (void)end_request(inspection, members[i].first_result);
        }
        inspect_close(inspection->inspector);
        free(inspection->state);
        if (status == STATUS_HELD) {
            tally.held++;
        } else if (status != STATUS_OK) {
            tally.failed++;
            tally.failure = status;
        }
    }
    return tally;
}

struct tally inspection_servers(const struct config *config, inspection_function *inspect,
                                void *context)
{
    return inspect_members(config, NULL, inspect, context, config->server_count > 1);
}

struct tally inspection_servers_quietly(const struct config *config, inspection_function *inspect,
                                        void *context)
{
    return inspect_members(config, NULL, inspect, context, false);
}

struct tally inspection_servers_by_choice(const struct config *config, inspection_choice *choose,
                                          inspection_function *inspect, void *context)
{
    return inspect_members(config, choose, inspect, context, config->server_count > 1);
}

int inspection_majority(const struct config *config, const struct tally *tally)
{
    const int half = (int)config->server_count / 2;
    if (tally->held > half)
        return STATUS_HELD;
    bool may_be_held = tally->held + tally->failed > half;
    return may_be_held ? tally->failure : STATUS_OK;
}

int inspection_finish(const struct config *config, const struct tally *tally)
{
    return output_finish() == STATUS_OK ? inspection_majority(config, tally) : STATUS_OS;
}
