/*
 * Combines the sources of settings into struct config. The sources are read from the highest to the
 * lowest. A source sets only options that no higher source has set, so an invalid value that is
 * overridden does no harm. Error messages never contain a value that may be a password.
 */
#include "cli/config.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "cli/config_file.h"
#include "cli/operands.h"
#include "cli/setting.h"
#include "cli/warnings.h"

#define MESSAGE_MAX 1024

/*
 * The state of config_load. Its functions return false after they have printed an error and set
 * `status`.
 */
struct load {
    struct config *config;
    enum exit_status status;
    const struct option *mode_option; /* the option that selected the mode, or NULL */
    char *shell_line;                 /* -c before NAME; NULL: not given */
};

__attribute__((format(printf, 3, 4))) static bool fail(struct load *load, enum exit_status status,
                                                       const char *format, ...)
{
    char storage[MESSAGE_MAX];
    struct text message = TEXT_OVER(storage);
    va_list arguments;
    va_start(arguments, format);
    text_addv(&message, format, arguments);
    va_end(arguments);
    log_error("%s", message.at);
    load->status = status;
    return false;
}

/* --- Where settings come from ----------------------------------------------------------------- */

/* Adds the name of the variable that sets an option in the environment or in a file. */
static void add_variable(struct text *text, const struct config *config, enum option_id id)
{
    char variable[OPTION_VARIABLE_MAX];
    option_variable(&options[id], variable);
    text_add(text, config->from[id].source == SOURCE_FALLBACK ? config->from[id].name : variable);
}

void config_add_origin(struct text *message, const struct config *config, enum option_id id)
{
    const struct config_origin *from = &config->from[id];
    if (from->source == SOURCE_DEFAULT || from->source == SOURCE_COMMAND_LINE)
        return;
    text_add(message, "; ");
    add_variable(message, config, id);
    if (from->source == SOURCE_FILE)
        text_addf(message, " is set in %s:%d", from->name, from->line);
    else
        text_add(message, " is set in the environment");
}

bool config_add_setting(struct text *text, const struct config *config, enum option_id id)
{
    const struct config_origin *from = &config->from[id];
    char server[URL_SHOWN_MAX];
    if (from->source == SOURCE_DEFAULT || options[id].kind == KIND_NONE ||
        options[id].kind == KIND_OPPOSITE)
        return false;
    if (id == OPTION_PASSWORD_FILE && from->value == NULL) /* REDISCLI_AUTH */
        text_add(text, "password");
    else
        text_addf(text, "--%s", options[id].name);
    if (from->value != NULL)
        text_addf(text, " %s", from->value);
    for (size_t i = 0; id == OPTION_URL && i < config->server_count; i++) {
        url_show(&config->servers[i], server, sizeof(server));
        text_addf(text, " %s", server);
    }
    if (from->source == SOURCE_COMMAND_LINE) {
        text_add(text, " (command line)");
    } else if (from->source == SOURCE_FILE) {
        text_addf(text, " (%s:%d)", from->name, from->line);
    } else {
        text_add(text, " (");
        add_variable(text, config, id);
        text_add(text, ")");
    }
    return true;
}

/* --- Sources ---------------------------------------------------------------------------------- */

static bool store(struct load *load, const struct setting *setting);

/* --nonblock is the same as --wait=0, and --exclusive as --shared=0 without --slots. */
static bool store_opposite(struct load *load, const struct setting *setting)
{
    enum option_id id = setting->option->opposite;
    struct config_origin *slots = &load->config->from[OPTION_SLOTS];
    struct setting off = {.option = &options[id], .value = "0", .from = setting->from};
    bool on = false;
    load->status = setting_read_flag(setting, &on);
    if (load->status != STATUS_OK || !on)
        return load->status == STATUS_OK;
    if (id == OPTION_SHARED && setting->from.source >= slots->source) {
        load->config->slots = 0;
        *slots = setting->from;
        slots->value = "0";
    }
    return store(load, &off);
}

/* Returns false for a setting that has no meaning in this mode. */
static bool applies(const struct config *config, enum option_id id)
{
    enum config_mode mode = config->mode;
    if (mode == MODE_RUN || mode == MODE_ATTACH || mode == MODE_ACQUIRE)
        return true;
    bool is_for_locks = id == OPTION_SHARED || id == OPTION_EXCLUSIVE || id == OPTION_SLOTS ||
                        id == OPTION_WAIT_REPLICAS;
    return id != OPTION_STATUS_FD && (mode == MODE_DOCTOR || !is_for_locks);
}

/* Stores a setting, unless a higher source has set the same option. */
static bool store(struct load *load, const struct setting *setting)
{
    const struct option *option = setting->option;
    enum option_id id = (enum option_id)(option - options);
    struct config_origin *from = &load->config->from[id];
    if (setting->from.source < from->source ||
        (setting->from.source != SOURCE_COMMAND_LINE && !applies(load->config, id)))
        return true;
    *from = setting->from;
    if (option->kind == KIND_OPPOSITE)
        return store_opposite(load, setting);
    from->value = option->kind != KIND_URL ? setting->value : NULL;
    load->status = setting_store(load->config, setting);
    if (load->status == STATUS_USAGE && option_names_file(option) && load->config->is_monitoring)
        load->status = STATUS_CONFIG;
    return load->status == STATUS_OK;
}

static bool read_command_line(struct load *load, int argc, char **argv)
{
    struct arguments arguments = arguments_begin(argc, argv);
    struct setting setting;
    while (arguments_next(&arguments, &setting) == ARGUMENTS_OPTION) {
        if (!store(load, &setting))
            return false;
    }
    return true;
}

static char *find_variable(const struct load *load, const char *name)
{
    size_t length = strlen(name);
    for (char **variable = load->config->environment; *variable != NULL; variable++) {
        if (strncmp(*variable, name, length) == 0 && (*variable)[length] == '=')
            return *variable + length + 1;
    }
    return NULL;
}

/*
 * Stores the settings in the order of the options, because the order of the variables has no
 * meaning.
 */
static bool read_environment(struct load *load)
{
    char *values[OPTION_COUNT] = {NULL};
    for (char **variable = load->config->environment; *variable != NULL; variable++) {
        const struct option *option = option_by_variable(*variable);
        char *equals = strchr(*variable, '=');
        if (option != NULL && equals != NULL && values[option - options] == NULL)
            values[option - options] = equals + 1;
    }
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        struct setting setting = {
            .option = &options[i], .value = values[i], .from = {.source = SOURCE_ENVIRONMENT}};

        if (values[i] != NULL && !(options[i].flags & NOT_FROM_ENVIRONMENT) &&
            !store(load, &setting))
            return false;
    }
    return true;
}

/* Compares a URL with that of the previous line, and keeps a copy before its password is erased. */
static bool compare_url(struct load *load, const struct setting *setting, struct secret *previous)
{
    if (previous->bytes != NULL && strcmp(previous->bytes, setting->value) != 0)
        load->config->replaced_url_line = load->config->from[OPTION_URL].line;
    return secret_set(previous, setting->value, strlen(setting->value)) ||
           fail(load, STATUS_OS, "out of memory");
}

static bool read_lines(struct load *load, const char *path)
{
    char storage[MESSAGE_MAX];
    struct text why = TEXT_OVER(storage);
    struct config_file file;
    if (!config_file_open(&file, path, load->config->file_text, &why))
        return fail(load, STATUS_CONFIG, "%s: cannot be used as a configuration file: %s", path,
                    why.at);
    struct secret url = SECRET_NONE;
    struct setting setting;
    bool stored = true;
    while (stored && config_file_next(&file, &setting, &why))
        stored = (setting.option->kind != KIND_URL || compare_url(load, &setting, &url)) &&
                 store(load, &setting);
    secret_wipe(&url);
    if (why.length > 0)
        return fail(load, STATUS_CONFIG, "%s:%d: %s", path, file.from.line, why.at);
    return stored;
}

static bool read_file(struct load *load)
{
    bool by_option = load->config->from[OPTION_CONFIG].source == SOURCE_COMMAND_LINE;
    const char *named = load->config->from[OPTION_CONFIG].value;
    const char *path = named != NULL ? named : REDISLOCK_CONFIG_FILE;
    const char *source = by_option ? "--config" : "REDISLOCK_CONFIG";
    if (path[0] == '\0')
        return fail(load, by_option ? STATUS_USAGE : STATUS_CONFIG,
                    "%s: '' is not the path of a file", source);
    if (file_is_pem_text(path))
        return fail(load, STATUS_CONFIG, "%s: " FILE_IS_PEM_TEXT, source);
    if (named == NULL && access(path, F_OK) != 0 && errno == ENOENT)
        return true;
    load->config->file_text = malloc(CONFIG_FILE_SIZE);
    if (load->config->file_text == NULL)
        return fail(load, STATUS_OS, "%s: out of memory", path);
    return read_lines(load, path);
}

/*
 * REDIS_URL belongs to other programs too, so it is used only if nothing else specifies a server.
 */
static bool read_redis_url(struct load *load)
{
    struct setting setting = {.option = &options[OPTION_URL],
                              .value = find_variable(load, "REDIS_URL"),
                              .from = {.source = SOURCE_FALLBACK, .name = "REDIS_URL"}};
    return setting.value == NULL || store(load, &setting);
}

static bool read_defaults(struct load *load)
{
    for (const struct option *option = options; option < options + OPTION_COUNT; option++) {
        if (option->default_value != NULL &&
            !store(load, &(struct setting){.option = option, .value = option->default_value}))
            return false;
    }
    return true;
}

static bool needs_password(const struct config *config)
{
    for (size_t i = 0; i < config->server_count; i++) {
        if (config->servers[i].password.bytes == NULL)
            return config->password.bytes == NULL;
    }
    return false;
}

/* Without --password-file, uses a credential of systemd, or REDISCLI_AUTH. */
static bool read_default_password(struct load *load)
{
    struct config *config = load->config;
    const char *directory = find_variable(load, "CREDENTIALS_DIRECTORY");
    const char *password = find_variable(load, "REDISCLI_AUTH");
    if (!needs_password(config))
        return true;
    if (directory != NULL) {
        if (asprintf(&config->credential_path, "%s/redislock-password", directory) < 0)
            return fail(load, STATUS_OS, "out of memory");
        if (access(config->credential_path, F_OK) == 0 || (errno != ENOENT && errno != ENOTDIR))
            return store(load, &(struct setting){.option = &options[OPTION_PASSWORD_FILE],
                                                 .value = config->credential_path,
                                                 .from = {.source = SOURCE_FALLBACK,
                                                          .name = "CREDENTIALS_DIRECTORY"}});
    }
    if (password == NULL || password[0] == '\0')
        return true;
    config->from[OPTION_PASSWORD_FILE] =
        (struct config_origin){.source = SOURCE_FALLBACK, .name = "REDISCLI_AUTH"};
    return secret_set(&config->password, password, strlen(password)) ||
           fail(load, STATUS_OS, "out of memory");
}

/* --- The mode --------------------------------------------------------------------------------- */

/* Returns true if this mode only prints a text, whatever else is on the command line. */
static bool is_help(enum config_mode mode)
{
    return mode == MODE_HELP || mode == MODE_SHORT_HELP || mode == MODE_VERSION;
}

static bool set_mode(struct load *load, const struct setting *setting)
{
    const struct option *option = setting->option;
    if (load->mode_option != NULL && load->mode_option != option && !is_help(option->mode))
        return fail(load, STATUS_USAGE, "--%s cannot be used with --%s", option->name,
                    load->mode_option->name);
    load->mode_option = option;
    load->config->mode = option->mode;
    if (option->mode == MODE_HELP && setting->letter != '\0')
        load->config->mode = MODE_SHORT_HELP;
    return true;
}

/*
 * Reads the options that must be known before the values: the mode, which decides where the options
 * end, and those that are needed for messages about the values. --help and --version are executed
 * at once. Leaves the operands in `operands`.
 */
static bool read_mode(struct load *load, int argc, char **argv, char ***operands)
{
    struct config *config = load->config;
    struct arguments arguments = arguments_begin(argc, argv);
    struct setting setting;
    enum arguments_result result;
    while ((result = arguments_next(&arguments, &setting)) == ARGUMENTS_OPTION) {
        enum option_id id = (enum option_id)(setting.option - options);
        config->from[id] = setting.from;
        config->from[id].value = setting.value;
        if (id == OPTION_COMMAND)
            load->shell_line = setting.erasable;
        if (setting.option->mode != MODE_RUN && !set_mode(load, &setting))
            return false;
        if (is_help(config->mode))
            return true;
        arguments.options_may_follow = config->mode != MODE_RUN;
    }
    load->status = result == ARGUMENTS_END ? STATUS_OK : STATUS_USAGE;
    *operands = arguments.next;
    return result == ARGUMENTS_END;
}

/* Refuses options that have no effect in this mode. */
static bool check_mode(struct load *load)
{
    static const struct {
        enum option_id id;
        enum config_mode mode;
        enum config_mode other;
        const char *where;
    } only[] = {{OPTION_JSON, MODE_STATUS, MODE_LIST, "with --status or --list"},
                {OPTION_WATCH, MODE_LIST, MODE_LIST, "with --list"},
                {OPTION_METRICS, MODE_LIST, MODE_LIST, "with --list"},
                {OPTION_WITHIN, MODE_STATUS, MODE_STATUS, "with --status"},
                {OPTION_FORCE, MODE_UNLOCK, MODE_UNLOCK, "with --unlock"},
                {OPTION_DONE, MODE_UNLOCK, MODE_UNLOCK, "with --unlock"},
                {OPTION_PRINT, MODE_ATTACH, MODE_ATTACH, "with --attach"},
                {OPTION_ONCE, MODE_RUN, MODE_RUN, "to run a command"},
                {OPTION_COMMAND, MODE_RUN, MODE_RUN, "to run a command"}};
    const struct config *config = load->config;
    for (size_t i = 0; i < sizeof(only) / sizeof(only[0]); i++) {
        if (config->from[only[i].id].source != SOURCE_DEFAULT && config->mode != only[i].mode &&
            config->mode != only[i].other)
            return fail(load, STATUS_USAGE, "--%s can only be used %s", options[only[i].id].name,
                        only[i].where);
    }
    return true;
}

/* --- Settings that depend on each other ------------------------------------------------------- */

/*
 * Refuses an option because of another one. The message consists of the option, `why`, and where
 * they are set if this is not the command line.
 */
static bool refuse(struct load *load, enum option_id id, enum option_id other, const char *why)
{
    char storage[MESSAGE_MAX];
    struct text message = TEXT_OVER(storage);
    const struct config *config = load->config;
    bool by_command_line = config->from[id].source == SOURCE_COMMAND_LINE ||
                           config->from[other].source == SOURCE_COMMAND_LINE;
    text_addf(&message, "--%s %s", options[id].name, why);
    config_add_origin(&message, config, id);
    if (other != id)
        config_add_origin(&message, config, other);
    return fail(load, by_command_line ? STATUS_USAGE : STATUS_CONFIG, "%s", message.at);
}

static bool refuse_together(struct load *load, enum option_id id, enum option_id other)
{
    char why[64];
    struct text text = TEXT_OVER(why);
    text_addf(&text, "cannot be used with --%s", options[other].name);
    return refuse(load, id, other, why);
}

static bool check_quorum(struct load *load)
{
    static const char one_server[] = "can only be used with one server";
    const struct config *config = load->config;
    for (size_t i = 1; i < config->server_count; i++) {
        for (size_t j = 0; j < i; j++) {
            if (url_same_server(&config->servers[i], &config->servers[j]))
                return refuse(load, OPTION_URL, OPTION_URL,
                              "contains a server twice; a quorum needs independent servers");
        }
    }
    if (config->slots > 1)
        return refuse(load, OPTION_SLOTS, OPTION_URL, one_server);
    if (config->wait_replicas > 0)
        return refuse(load, OPTION_WAIT_REPLICAS, OPTION_URL, one_server);
    if (config->watch_ms > 0)
        return refuse(load, OPTION_WATCH, OPTION_URL, one_server);
    if (config->metrics)
        return refuse(load, OPTION_METRICS, OPTION_URL, one_server);
    if (config->mode == MODE_ACQUIRE || config->mode == MODE_EXTEND || config->mode == MODE_RELEASE)
        return refuse(load, (enum option_id)(load->mode_option - options), OPTION_URL, one_server);
    return true;
}

static bool reconcile_settings(struct load *load)
{
    struct config *config = load->config;
    /* With status 0 for a held lock, the calling script would continue without the lock. */
    if (config->conflict_status == 0 &&
        (config->mode == MODE_ATTACH || config->mode == MODE_ACQUIRE))
        config->conflict_status = STATUS_HELD;
    /* these modes have no command to skip, and --acquire would have no token to print */
    if (config->mode == MODE_ACQUIRE ||
        (config->mode == MODE_ATTACH && config->on_error == ON_ERROR_SKIP))
        config->on_error = ON_ERROR_FAIL;
    enum config_source shared_from = config->from[OPTION_SHARED].source;
    enum config_source slots_from = config->from[OPTION_SLOTS].source;
    if (config->shared && config->slots > 0 && shared_from == slots_from)
        return refuse_together(load, OPTION_SHARED, OPTION_SLOTS);
    if (config->shared && shared_from > slots_from)
        config->slots = 0;
    config->shared = config->shared && config->slots == 0;
    if (config->metrics && (config->json || config->watch_ms > 0))
        return refuse_together(load, OPTION_METRICS, config->json ? OPTION_JSON : OPTION_WATCH);
    if (config->within_ms > 0 && config->json)
        return refuse_together(load, OPTION_WITHIN, OPTION_JSON);
    if (config->once_ms > 0 && (config->shared || config->slots > 0))
        return refuse_together(load, OPTION_ONCE, config->shared ? OPTION_SHARED : OPTION_SLOTS);
    if (config->attempts > 0 && config->once_ms == 0)
        return fail(load, STATUS_USAGE, "--attempts can only be used with --once");
    /* the server cannot count a run without a lock */
    if (config->attempts > 0 && config->on_error == ON_ERROR_RUN)
        config->on_error = ON_ERROR_FAIL;
    return config->server_count == 1 || check_quorum(load);
}

/* --- Load ------------------------------------------------------------------------------------- */

/* The messages about the values already have the name of the lock and the requested format. */
static void set_up_early_log(struct load *load)
{
    const char *given = load->config->from[OPTION_LOG_FORMAT].value;
    const char *format = given != NULL ? given : find_variable(load, "REDISLOCK_LOG_FORMAT");
    bool is_json = format != NULL && text_equal_any_case(format, "json", SIZE_MAX);
    log_setup(&(struct log_settings){.name = load->config->name,
                                     .format = is_json ? LOG_FORMAT_JSON : LOG_FORMAT_TEXT,
                                     .event_fd = -1});
}

static bool read_settings(struct load *load)
{
    return read_environment(load) && read_file(load) && read_redis_url(load) &&
           read_defaults(load) && read_default_password(load) && reconcile_settings(load);
}

/* Reads everything after the mode is known. */
static bool read_all(struct load *load, int argc, char **argv, char **operands)
{
    char storage[MESSAGE_MAX];
    struct text why = TEXT_OVER(storage);
    struct config *config = load->config;
    bool complete = operands_read(config, operands, load->shell_line, &why);
    if (!complete)
        config->name = NULL;
    set_up_early_log(load);
    /*
     * In `--wait job true`, "job" is the value of --wait. So report an invalid value before a
     * missing operand.
     */
    if (!read_command_line(load, argc, argv))
        return false;
    if (!complete)
        return fail(load, STATUS_USAGE, "%s", why.at);
    return read_settings(load);
}

enum exit_status config_load(struct config *config, int argc, char **argv, char **environment)
{
    struct load load = {.config = config};
    char **operands = argv + argc;
    *config = (struct config){.kill_after_ms = -1, .status_fd = -1, .environment = environment};
    log_setup(&(struct log_settings){.event_fd = -1});
    if (!read_mode(&load, argc, argv, &operands))
        return load.status;
    if (is_help(config->mode))
        return STATUS_OK;
    if (!check_mode(&load))
        return load.status;
    config->is_monitoring = config->from[OPTION_WITHIN].source == SOURCE_COMMAND_LINE;
    if (!read_all(&load, argc, argv, operands)) {
        config_release(config);
        return load.status;
    }
    if (config->from[OPTION_FOREGROUND].source == SOURCE_DEFAULT)
        config->foreground = isatty(STDIN_FILENO) == 1;
    /* the command inherits only its own stdin, stdout and stderr */
    if (config->status_fd > STDERR_FILENO)
        fcntl(config->status_fd, F_SETFD, FD_CLOEXEC);
    log_setup(&(struct log_settings){config->name, config->log_format, config->verbose,
                                     config->status_fd});
    if (config->mode != MODE_DOCTOR)
        warnings_print(config, log_print);
    return STATUS_OK;
}

void config_release(struct config *config)
{
    setting_remove_servers(config);
    free(config->servers);
    secret_wipe(&config->password);
    secret_wipe(&config->sentinel_password);
    free(config->file_text);
    free(config->credential_path);
    *config = (struct config){.status_fd = -1, .is_monitoring = config->is_monitoring};
}
