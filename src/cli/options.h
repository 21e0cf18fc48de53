/*
 * The options: the table that declares them, the struct that contains their values, and the syntax
 * of the command line.
 *
 * To add an option, add a constant to `enum option_id`, a field to `struct config`, and a row to
 * the table in options.c, with the next release as `since`. The command line, the environment
 * variable REDISLOCK_<OPTION>, the configuration file and --help follow from the row.
 */
#ifndef REDISLOCK_CLI_OPTIONS_H
#define REDISLOCK_CLI_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/log.h"
#include "base/secret.h"
#include "base/status.h"
#include "redis/tls.h"
#include "redis/url.h"

#define CONFIG_SERVERS_MAX 15
#define CONFIG_NAME_MAX    512 /* bytes in the name of a lock */
#define CONFIG_PREFIX_MAX  128

/* The default of --config. A packager can change it. */
#ifndef REDISLOCK_CONFIG_FILE
#define REDISLOCK_CONFIG_FILE "/etc/redislock.conf"
#endif

/* In the order of --help. */
enum option_id {
    OPTION_ONCE,
    OPTION_ATTEMPTS,
    OPTION_COMMAND,
    OPTION_SHARED,
    OPTION_SLOTS,
    OPTION_EXCLUSIVE, /* after the options that it replaces */
    OPTION_MIN_HOLD,
    OPTION_MAX_RUNTIME,
    OPTION_SIGNAL,
    OPTION_KILL_AFTER,
    OPTION_FORWARD,
    OPTION_FOREGROUND,
    OPTION_WAIT_DESCENDANTS,
    OPTION_WAIT,
    OPTION_NONBLOCK,
    OPTION_JITTER,
    OPTION_CONFLICT_EXIT_CODE,
    OPTION_QUIET,
    OPTION_QUIET_FOR,
    OPTION_TTL,
    OPTION_ON_LOST,
    OPTION_NO_RESTORE,
    OPTION_ON_ERROR,
    OPTION_CONNECT_TIMEOUT,
    OPTION_WAIT_REPLICAS,
    OPTION_VERBOSE,
    OPTION_LOG_FORMAT,
    OPTION_STATUS_FD,
    OPTION_URL,
    OPTION_USER,
    OPTION_PASSWORD_FILE,
    OPTION_SENTINEL_USER,
    OPTION_SENTINEL_PASSWORD_FILE,
    OPTION_CACERT,
    OPTION_CAPATH,
    OPTION_CERT,
    OPTION_KEY,
    OPTION_SNI,
    OPTION_INSECURE,
    OPTION_PREFIX,
    OPTION_ATTACH,
    OPTION_PRINT,
    OPTION_ACQUIRE,
    OPTION_EXTEND,
    OPTION_RELEASE,
    OPTION_CHECK,
    OPTION_STATUS,
    OPTION_WITHIN,
    OPTION_LIST,
    OPTION_WATCH,
    OPTION_JSON,
    OPTION_METRICS,
    OPTION_UNLOCK,
    OPTION_FORCE,
    OPTION_DONE,
    OPTION_PAUSE,
    OPTION_RESUME,
    OPTION_RESET,
    OPTION_FORGET,
    OPTION_DOCTOR,
    OPTION_CONFIG,
    OPTION_HELP,
    OPTION_VERSION,
    OPTION_COUNT
};

enum config_mode {
    MODE_RUN,
    MODE_ATTACH,
    MODE_ACQUIRE,
    MODE_EXTEND,
    MODE_RELEASE,
    MODE_CHECK,
    MODE_STATUS,
    MODE_LIST,
    MODE_UNLOCK,
    MODE_PAUSE,
    MODE_RESUME,
    MODE_RESET,
    MODE_FORGET,
    MODE_DOCTOR,
    MODE_HELP,
    MODE_SHORT_HELP,
    MODE_VERSION
};

/* The constants have the order of the words in the table. */
enum config_print { PRINT_NOTHING, PRINT_FENCE };
enum config_forward { FORWARD_GROUP, FORWARD_COMMAND };
enum config_on_lost { ON_LOST_KILL, ON_LOST_WARN };
enum config_on_error { ON_ERROR_FAIL, ON_ERROR_SKIP, ON_ERROR_RUN };

/* Where a value comes from. A later source takes precedence over an earlier one. */
enum config_source {
    SOURCE_DEFAULT,
    SOURCE_FALLBACK, /* a variable that other programs use too, such as REDIS_URL */
    SOURCE_FILE,
    SOURCE_ENVIRONMENT,
    SOURCE_COMMAND_LINE
};

struct config_origin {
    enum config_source source;
    const char *name;  /* SOURCE_FILE: the file; SOURCE_FALLBACK: the variable */
    int line;          /* only for SOURCE_FILE */
    const char *value; /* as it was written; NULL for a URL, which can contain a password */
};

/* The settings of this run. config_load fills it, and nothing changes it afterwards. */
struct config {
    enum config_mode mode;
    const char *name;     /* the lock; NULL if the mode does not need one name */
    char *const *command; /* COMMAND and its arguments, or /bin/sh -c LINE; ends with NULL */
    char *const *names;   /* --status: at least one; ends with NULL */
    const char *pattern;  /* --list; NULL: all locks */
    const char *token;    /* --extend, --release, --check; NULL: not given */

    struct url *servers;
    size_t server_count;       /* more than 1: a quorum */
    const char *user;          /* for URLs without a user; NULL: not given */
    struct secret password;    /* for URLs without a password */
    const char *password_file; /* read again if the server refuses the password; or NULL */
    const char *sentinel_user;
    struct secret sentinel_password;
    const char *sentinel_password_file; /* as password_file */
    struct tls_settings tls;
    const char *prefix; /* of the keys in Redis */
    int64_t connect_timeout_ms;
    enum config_on_error on_error;

    int64_t ttl_ms;
    int64_t wait_ms; /* 0: do not wait; DURATION_INFINITE: no limit */
    int64_t once_ms; /* 0: not given */
    int attempts;    /* with --once; 0: no limit */
    bool shared;
    int slots; /* 0: not given */
    int64_t min_hold_ms;
    int wait_replicas;
    int64_t jitter_ms;
    bool no_restore;
    enum config_on_lost on_lost;

    int64_t max_runtime_ms; /* 0: no limit */
    int stop_signal;
    int64_t kill_after_ms; /* -1: not given; then it depends on the TTL */
    enum config_forward forward;
    bool foreground;
    bool wait_descendants;

    int conflict_status; /* exit status if the lock is held */
    bool quiet;
    int64_t quiet_for_ms; /* 0: not given */
    bool verbose;
    enum log_format log_format;
    int status_fd; /* -1: not given */

    int attach_pid; /* 0: the calling script */
    enum config_print print;
    int64_t watch_ms;   /* 0: print once */
    int64_t within_ms;  /* --status --within; 0: not given */
    bool is_monitoring; /* --status --within; also valid if config_load fails */
    int64_t pause_ms;
    bool json;
    bool metrics; /* --list --metrics */
    bool force;
    bool done; /* --unlock --done */

    struct config_origin from[OPTION_COUNT];
    char **environment;
    char *const *operands; /* the words after the options, inside argv */
    int replaced_url_line; /* a line of the file whose URL differs from a later one; 0: none */
    bool host_follows_tls; /* a server without a scheme directly follows a URL with TLS */

    /* storage for the pointers above */
    char *file_text;
    char *credential_path;
    char *shell_command[5];
};

enum option_kind {
    KIND_NONE,          /* no field */
    KIND_FLAG,          /* bool */
    KIND_OPPOSITE,      /* a flag that sets the option `opposite` to 0 */
    KIND_DURATION,      /* int64_t in ms, at least `min` */
    KIND_WAIT,          /* the same, or "inf" */
    KIND_NUMBER,        /* int from `min` to `max` */
    KIND_CHOICE,        /* enum: the position of the word in `value_name` */
    KIND_SIGNAL,        /* int */
    KIND_DESCRIPTOR,    /* int: a descriptor that is open for writing */
    KIND_USER,          /* const char * */
    KIND_PREFIX,        /* const char * */
    KIND_FILE,          /* const char *: a readable file or directory */
    KIND_HOST,          /* const char * */
    KIND_PASSWORD_FILE, /* struct secret: the first line of the file */
    KIND_URL            /* adds to `servers` */
};

/* flags */
#define NOT_FROM_ENVIRONMENT 1U
#define NOT_FROM_FILE        2U
#define COMMAND_LINE_ONLY    (NOT_FROM_ENVIRONMENT | NOT_FROM_FILE)
#define NOT_ABBREVIATED      4U
#define VALUE_OPTIONAL       8U  /* --name or --name=VALUE */
#define COMMON               16U /* -h shows the option */

enum release { RELEASE_0_1, RELEASE_0_2, RELEASE_0_3, RELEASE_0_4, RELEASE_1_0, RELEASE_COUNT };

struct option {
    const char *name;       /* without the dashes */
    char letter;            /* 0: none */
    const char *value_name; /* for --help; NULL: the option has no value */
    enum option_kind kind;
    size_t offset; /* of the field in struct config */
    int min;
    int max;
    const char *default_value;    /* NULL: the field stays as config_load initializes it */
    const char *value_if_omitted; /* with VALUE_OPTIONAL */
    enum option_id opposite;
    enum config_mode mode; /* the mode that the option selects; MODE_RUN: none */
    unsigned flags;
    enum release since;  /* an option never takes an abbreviation away from an older one */
    const char *heading; /* of the group in --help that starts with this option */
    const char *help;
};

extern const struct option options[OPTION_COUNT];

/* One use of an option, on the command line or elsewhere. */
struct setting {
    const struct option *option;
    const char *value; /* NULL: an option without a value */
    char *erasable;    /* the value, if a password in it must be overwritten; or NULL */
    struct config_origin from;
    char letter; /* 0: the long name was used */
};

/* Writes the name of the option's environment variable. */
#define OPTION_VARIABLE_MAX 40
void option_variable(const struct option *option, char variable[OPTION_VARIABLE_MAX]);

/*
 * Returns the option that this variable sets, or NULL. `variable` is a name or a line NAME=VALUE.
 */
const struct option *option_by_variable(const char *variable);

/*
 * Returns the option that was probably meant by an unknown name, such as "tll", "MIN_HLOD" or
 * "timeout", or NULL.
 */
const struct option *option_similar(const char *name, size_t length);

/*
 * Adds why a variable has no effect in the environment or in a file, whose flag is
 * NOT_FROM_ENVIRONMENT or NOT_FROM_FILE. Returns false if it has an effect.
 */
bool option_add_misuse(struct text *message, const char *name, unsigned flag);

/* Returns true if `word` is the name of an option that selects a mode, such as "status". */
bool option_is_mode(const char *word);

bool option_names_file(const struct option *option);

/* Returns true if `word` begins with a typographic dash, so that it only looks like an option. */
bool option_has_wrong_dash(const char *word);

/*
 * Reads the options from the command line, one at a time. Supports -t30, -t 30, --ttl=30, --ttl 30,
 * combined letters, abbreviated long names and "--". The options end at the first other word,
 * because the words after NAME belong to the command. Modes without a command set
 * `options_may_follow`: then options may also stand after other words, and they are moved before
 * these, so that the command line can be read again.
 */
struct arguments {
    char **next; /* after ARGUMENTS_END: the first word after the options */
    char *letters;
    char **operands;
    bool options_may_follow;
};

enum arguments_result {
    ARGUMENTS_OPTION,
    ARGUMENTS_END,
    ARGUMENTS_INVALID /* an error message was printed */
};

struct arguments arguments_begin(int argc, char **argv);
enum arguments_result arguments_next(struct arguments *arguments, struct setting *setting);

#endif
