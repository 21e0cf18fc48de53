/*
 * --forget: deletes what the servers store about a name that is not in use. All servers are checked
 * before the first one is changed, because a job of a quorum need not hold the lock on each.
 */
#include <stdio.h>

#include "admin/admin.h"
#include "admin/inspection.h"
#include "admin/print/line.h"
#include "admin/read/similar.h"
#include "base/clock.h"
#include "base/log.h"

/* What the check has found on one server. */
struct finding {
    int64_t last_fence;
    bool has_record;
    bool has_once_limits; /* a success or an attempt can keep the job from running */
};

struct findings {
    struct finding servers[CONFIG_SERVERS_MAX];
    int64_t obstacle; /* the first one, or LUA_OBSTACLE_NONE */
};

static const char *describe_obstacle(int64_t obstacle)
{
    switch (obstacle) {
    case LUA_OBSTACLE_PAUSE:
        return "the lock is paused; use --resume first";
    case LUA_OBSTACLE_HOLDER:
        return "the lock is held; repeat --forget when it is free";
    case LUA_OBSTACLE_WAITER:
        return "a run waits for the lock; repeat --forget after its end";
    case LUA_OBSTACLE_LISTENER:
        return "a job may still be running without the lock; repeat --forget after its end";
    default:
        return "the name has just been used; see --status";
    }
}

/* With "" as `seen_fence`, the script only checks. */
static int run_script(struct inspection *inspection, struct script_argument seen_fence,
                      int64_t *obstacle)
{
    const struct script_call call = {
        .script = &SCRIPT_FORGET,
        .arguments[SCRIPT_ARG_TIME] = script_number(clock_wall_ms()),
        .arguments[FORGET_ARG_SEEN_FENCE] = seen_fence,
    };
    return inspection_change(inspection, &call, obstacle);
}

static void print_users(const char *name, const struct lock_state *state)
{
    for (size_t i = 0; i < state->holder_count; i++)
        line_print_holder(name, state, i);
    if (state->is_paused)
        line_print_pause(name, &state->pause);
    line_print_waiters(state, "");
}

static int check_server(struct inspection *inspection)
{
    const char *name = inspection->config->name;
    const struct record *record = &inspection->state->record;
    struct findings *findings = inspection->context;
    int64_t obstacle;
    int status = run_script(inspection, script_word(""), &obstacle);
    if (status == STATUS_OK)
        status = inspection_read(inspection, name);
    if (status != STATUS_OK)
        return status;
    findings->servers[inspection->index] = (struct finding){
        .last_fence = record->last_fence,
        .has_record = record->exists,
        .has_once_limits =
            record->once.limits.done_request_time[0] != '\0' || record->once.attempts > 0,
    };
    if (obstacle != LUA_OBSTACLE_NONE && findings->obstacle == LUA_OBSTACLE_NONE) {
        findings->obstacle = obstacle;
        print_users(name, inspection->state);
    }
    return STATUS_OK;
}

static int check_servers(const struct config *config, struct findings *findings)
{
    const struct tally tally = inspection_servers_quietly(config, check_server, findings);
    if (output_finish() != STATUS_OK)
        return STATUS_OS;
    if (tally.failed > 0) {
        if (config->server_count > 1)
            log_error("nothing was deleted, because --forget needs all servers");
        return tally.failure;
    }
    if (findings->obstacle == LUA_OBSTACLE_NONE)
        return STATUS_OK;
    log_notice("nothing was deleted, because %s", describe_obstacle(findings->obstacle));
    return STATUS_HELD;
}

static int forget_on_server(struct inspection *inspection)
{
    const struct config *config = inspection->config;
    const struct findings *findings = inspection->context;
    const struct finding *seen = &findings->servers[inspection->index];
    int64_t obstacle;
    int status = run_script(inspection, script_number(seen->last_fence), &obstacle);
    if (status != STATUS_OK)
        return status;
    if (obstacle != LUA_OBSTACLE_NONE) {
        (void)fflush(stdout);
        log_notice("the record remains, because %s", describe_obstacle(obstacle));
        return STATUS_HELD;
    }
    if (!seen->has_record) {
        line_print_unknown(config->name,
                           similar_names(inspection->inspector, config->prefix, config->name));
        return STATUS_OK;
    }
    struct text *line = line_begin(config->name);
    text_add(line, "deleted the record");
    if (seen->has_once_limits)
        text_add(line, "; the job of --once can run again");
    output_text(line);
    return STATUS_OK;
}

int command_forget(const struct config *config)
{
    struct findings findings = {.obstacle = LUA_OBSTACLE_NONE};
    int status = check_servers(config, &findings);
    if (status != STATUS_OK)
        return status;
    const struct tally tally = inspection_servers(config, forget_on_server, &findings);
    line_print_unknown_waiters(config->server_count);
    if (output_finish() != STATUS_OK)
        return STATUS_OS;
    if (tally.failed == 0)
        return tally.held > 0 ? STATUS_HELD : STATUS_OK;
    log_error("the record may remain; repeat --forget when all servers work again");
    return tally.failure;
}
