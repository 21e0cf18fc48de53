/*
 * --doctor: prints the settings, and examines each server that can store a lock.
 */
#include "admin/admin.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/doctor/cluster.h"
#include "admin/doctor/locks.h"
#include "admin/doctor/server.h"
#include "cli/config.h"
#include "cli/warnings.h"
#include "command/session.h"
#include "job/descendants.h"
#include "lock/keys.h"

struct examination {
    struct doctor doctor;
    struct lease lease;                  /* of the test locks */
    bool has_lease;                      /* false: --ttl is too short, so no lock is tried */
    struct url urls[CONFIG_SERVERS_MAX]; /* the servers, without the nodes that are down */
};

struct test_lock {
    struct lock_settings settings;
    char key[KEYS_PREFIX_MAX + TOKEN_LENGTH + 32];
};

/* Prepares an exclusive lock with a random name in this hash slot. */
static void make_test_lock(struct test_lock *test, const struct examination *examination,
                           const struct url *url, int hash_slot)
{
    const struct config *config = examination->doctor.config;
    char token[TOKEN_LENGTH + 1];
    struct text key = TEXT_OVER(test->key);
    token_make(token);
    text_addf(&key, "%sredislock-doctor-%s", config->prefix, token);
    doctor_cluster_move_key(&key, hash_slot);
    test->settings = session_lock_settings(config, &examination->lease);
    test->settings.server_count = 1;
    test->settings.urls = examination->urls;
    test->settings.server.url = url;
    test->settings.pid = getpid();
    test->settings.name = test->key + strlen(config->prefix);
    test->settings.mode = LOCK_MODE_EXCLUSIVE;
    test->settings.command = "redislock --doctor";
    test->settings.min_hold_ms = 0;
}

/*
 * Examines `server`, which was opened with `settings` and stores the two hash slots. A job reaches
 * it through `url`.
 */
static void examine_primary(struct examination *examination, const struct url *url,
                            struct server *server, const struct server_settings *settings,
                            int hash_slot, int other_hash_slot)
{
    struct doctor *doctor = &examination->doctor;
    struct test_lock test;
    make_test_lock(&test, examination, url, hash_slot);
    doctor_server_examine(doctor, server, url);
    doctor_server_examine_access(doctor, server, settings, test.key);
    bool has_clock = doctor_server_examine_clock(doctor, server, test.key);
    if (!examination->has_lease || !doctor_locks_try(doctor, &test.settings, "an exclusive lock"))
        return;
    make_test_lock(&test, examination, url, other_hash_slot);
    doctor_locks_try_once(doctor, &test.settings);
    make_test_lock(&test, examination, url, hash_slot);
    test.settings.mode = LOCK_MODE_SHARED;
    if (has_clock)
        (void)doctor_locks_try(doctor, &test.settings, "a shared lock");
}

/*
 * Returns NULL after it has printed a failure. If the node of a cluster is down, and its URL has
 * another one, it only warns and sets `*is_skipped`.
 */
static struct server *connect_to(struct doctor *doctor, const struct server_settings *settings,
                                 bool *is_skipped)
{
    struct server *server = server_open(settings);
    *is_skipped = false;
    if (server == NULL) {
        doctor_fail_request(doctor, FAILURE_OS, "out of memory");
        return NULL;
    }
    if (!settings->is_only_url || settings->named_by_server)
        doctor_print("server", "%s", server_address(server));
    enum failure failure = doctor_server_connect(doctor, server);
    if (failure == NO_FAILURE)
        return server;
    *is_skipped = settings->url->scheme == URL_CLUSTER && settings->url->place_count > 1 &&
                  failure_info(failure)->is_temporary;
    if (*is_skipped)
        doctor_warn("%s; trying the next node: repair this one, or remove it from --url",
                    server_why(server));
    else
        doctor_fail_request(doctor, failure, server_why(server));
    server_close(server);
    return NULL;
}

/* Returns true if examine_url has left this node out of `cluster`. */
static bool was_skipped(const struct url *cluster, const struct url_place *place)
{
    if (cluster->origin == NULL)
        return false;
    for (const struct url_place *down = cluster->origin->places; down < cluster->places; down++)
        if (url_same_place(down, place))
            return true;
    return false;
}

static void examine_node(struct examination *examination, const struct url *cluster,
                         const struct doctor_primary *primary)
{
    const struct url url = url_at(cluster, &primary->place);
    struct server_settings settings = session_server(examination->doctor.config, &url);
    bool is_skipped;
    settings.named_by_server = true;
    if (was_skipped(cluster, &primary->place)) {
        char address[URL_SHOWN_MAX];
        url_show(&url, address, sizeof(address));
        doctor_print("server", "%s", address);
        doctor_fail_request(&examination->doctor, FAILURE_CLUSTER_DOWN,
                            "this primary is down, and no replica has replaced it");
        return;
    }
    struct server *server = connect_to(&examination->doctor, &settings, &is_skipped);
    if (server != NULL)
        examine_primary(examination, cluster, server, &settings, primary->hash_slot,
                        primary->hash_slot);
    server_close(server);
}

/* Returns true if a job would not stay on `server`, because it is not this primary. */
static bool leads_to_other_node(const struct examination *examination, struct server *server,
                                const struct url *url, const struct doctor_primary *primary)
{
    struct test_lock test;
    make_test_lock(&test, examination, url, primary->hash_slot);
    return server_may_redirect(server) &&
           doctor_server_refuses_key(&examination->doctor, server, test.key);
}

static void examine_primaries(struct examination *examination, struct server *server,
                              const struct server_settings *settings)
{
    const struct url *url = settings->url;
    struct doctor *doctor = &examination->doctor;
    struct doctor_primary *primaries = calloc(SERVER_MASTERS_MAX, sizeof(*primaries));
    if (primaries == NULL) {
        doctor_fail_request(doctor, FAILURE_OS, "out of memory");
        return;
    }
    doctor->has_nodes = url->scheme == URL_SENTINEL || url->scheme == URL_CLUSTER;
    size_t count = doctor_cluster_find(doctor, server, url, primaries);
    /* A single primary does not redirect, so it works even if it announces a wrong address. */
    if (count == 0 || (count == 1 && !leads_to_other_node(examination, server, url, primaries))) {
        /* a cluster that refuses our questions shows itself by redirecting one of these slots */
        examine_primary(examination, url, server, settings, 0, HASH_SLOTS - 1);
    } else if (!server_may_redirect(server)) {
        doctor_fail_request(
            doctor, FAILURE_IS_CLUSTER,
            "the server is a node of a cluster, and stores only a part of the locks");
    } else {
        for (size_t i = 0; i < count; i++)
            examine_node(examination, url, &primaries[i]);
    }
    free(primaries);
}

/* Like a job, skips the first nodes of a cluster if they are down. So do all later checks. */
static void examine_url(struct examination *examination, size_t index)
{
    const struct config *config = examination->doctor.config;
    struct url *url = &examination->urls[index];
    const struct server_settings settings = session_server(config, url);
    bool is_skipped;
    *url = config->servers[index];
    struct server *server = connect_to(&examination->doctor, &settings, &is_skipped);
    for (int next = 1; is_skipped; next++) {
        *url = url_from_place(&config->servers[index], next);
        server = connect_to(&examination->doctor, &settings, &is_skipped);
    }
    if (server != NULL)
        examine_primaries(examination, server, &settings);
    server_close(server);
}

/* Checks whether the servers are enough for a quorum, and whether they have one lock in common. */
static void examine_quorum(struct examination *examination)
{
    struct doctor *doctor = &examination->doctor;
    int count = (int)doctor->config->server_count;
    int majority = count / 2 + 1;
    bool all_work = doctor->status == STATUS_OK;
    if (count % 2 == 0)
        doctor_warn("%d servers do not tolerate more failures than %d: use an odd number", count,
                    count - 1);
    else
        doctor_ok("%d servers: %d can fail, and %d must agree", count, count - majority, majority);
    if (!examination->has_lease)
        return;
    struct test_lock test;
    make_test_lock(&test, examination, examination->urls, 0);
    test.settings.server_count = count;
    doctor->status = STATUS_OK;
    if (doctor_locks_try(doctor, &test.settings, "an exclusive lock on a majority") && !all_work)
        doctor_locks_try_once(doctor, &test.settings); /* this may be what has failed */
    if (doctor->status == STATUS_OK && !all_work)
        doctor_warn(
            "a majority works, but not all servers: repair the others before another one fails");
}

/* Checks --ttl, because a wrong value prevents every job. */
static void examine_lease(struct examination *examination)
{
    char storage[1024];
    struct text why = TEXT_OVER(storage);
    int status = session_make_lease(examination->doctor.config, &examination->lease, &why);
    examination->has_lease = status == STATUS_OK;
    if (status != STATUS_OK)
        doctor_fail(&examination->doctor, status, "no lock is tried, because %s", why.at);
}

static void check_password_file(const char *path)
{
    struct stat file;
    if (path != NULL && stat(path, &file) == 0 && (file.st_mode & S_IROTH) != 0)
        doctor_warn("all users can read the password in '%s': give the file to a group of the "
                    "jobs' users (chgrp), and then use chmod 640",
                    path);
}

/* --doctor does not accept --once, so cli/config has not refused this combination. */
static void check_once_is_possible(const struct config *config)
{
    enum option_id id = config->shared ? OPTION_SHARED : OPTION_SLOTS;
    if ((!config->shared && config->slots == 0) || config->from[id].source == SOURCE_COMMAND_LINE)
        return;
    char storage[1024];
    struct text origin = TEXT_OVER(storage);
    config_add_origin(&origin, config, id);
    doctor_warn("every job with --once exits with 64, because it cannot be used with --%s%s; "
                "remove this setting, and add the option to the jobs that need it",
                options[id].name, origin.at);
}

/* What a job only prints with --verbose is a warning here, too. */
__attribute__((format(printf, 2, 3))) static void warn_about_input(enum log_level level,
                                                                   const char *format, ...)
{
    (void)level;
    va_list arguments;
    va_start(arguments, format);
    doctor_printv("warning", format, arguments);
    va_end(arguments);
}

static void examine_settings(const struct config *config)
{
    for (int id = 0; id < OPTION_COUNT; id++) {
        char storage[1024];
        struct text setting = TEXT_OVER(storage);
        if (config_add_setting(&setting, config, (enum option_id)id))
            doctor_print("setting", "%s", setting.at);
    }
    warnings_print(config, warn_about_input);
    check_password_file(config->password_file);
    check_once_is_possible(config);
}

int command_doctor(const struct config *config)
{
    struct examination examination = {.doctor = {.config = config}};
    examine_settings(config);
    if (!descendants_adopt_orphans())
        doctor_warn(DESCENDANTS_NOT_ADOPTED);
    examine_lease(&examination);
    for (size_t i = 0; i < config->server_count; i++)
        examine_url(&examination, i);
    if (config->server_count > 1)
        examine_quorum(&examination);
    return output_finish() == STATUS_OK ? examination.doctor.status : STATUS_OS;
}
