/*
 * --acquire, --extend, --release and --check: use a lock in separate calls of redislock. A token is
 * the whole value of the lock's key, so that a compare-and-delete by another program accepts it.
 */
#include "command/command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/text.h"
#include "command/session.h"
#include "lock/keys.h"
#include "lock/lock.h"

int command_acquire(const struct config *config)
{
    struct session session;
    int status = session_open(&session, config, getppid(), COMMAND_OF_TOKENS);
    if (status == STATUS_OK)
        status = session_acquire(&session);
    if (status == STATUS_OK)
        (void)puts(session.lock->value);
    if (status == STATUS_OK && output_finish() != STATUS_OK) {
        session_release(&session, NULL, false); /* the caller has not received the token */
        status = STATUS_OS;
    }
    session_close(&session);
    return status;
}

/*
 * Returns NULL if there is no token. Removes the line end that --acquire has printed, which Python's
 * check_output keeps.
 */
static const char *token_of(const struct config *config)
{
    static char storage[HOLDER_VALUE_MAX + 1];
    const char *given = config->token != NULL ? config->token : getenv("REDISLOCK_TOKEN");
    size_t length = given != NULL ? strlen(given) : 0;
    if (length > 0 && given[length - 1] == '\n')
        length--;
    if (length > 0 && given[length - 1] == '\r')
        length--;
    if (length == 0)
        return NULL;
    struct text token = TEXT_OVER(storage);
    text_add_bytes(&token, given, length);
    return token.cut ? given : token.at;
}

/* Returns the TTL of --acquire, unless the command line contains another one. */
static int64_t choose_ttl(const struct config *config, const char *token)
{
    const struct config_origin *from = &config->from[OPTION_TTL];
    struct holder holder;
    holder_parse(token, strlen(token), &holder);
    if (from->source == SOURCE_COMMAND_LINE || holder.ttl_ms <= 0)
        return config->ttl_ms;
    if (config->mode == MODE_EXTEND && from->source == SOURCE_ENVIRONMENT &&
        config->ttl_ms > holder.ttl_ms) {
        char storage[32];
        struct text ttl = TEXT_OVER(storage);
        text_add_duration(&ttl, holder.ttl_ms);
        log_warning(
            "--extend ignores REDISLOCK_TTL=%s and uses the TTL of --acquire, %s; use --ttl "
            "to change it",
            from->value, ttl.at);
    }
    return holder.ttl_ms;
}

/*
 * Opens the lock under its token. Returns NULL after a message if the token is missing or invalid.
 */
static struct lock *open_with_token(const struct config *config)
{
    const char *token = token_of(config);
    if (token == NULL) {
        log_error("TOKEN is missing, and REDISLOCK_TOKEN is not set; use the token that --acquire "
                  "printed");
        return NULL;
    }
    struct lease lease = {.ttl_ms = choose_ttl(config, token)};
    struct lock_settings settings = session_lock_settings(config, &lease);
    settings.value = token;
    settings.no_restore = true; /* --extend reports that the lock was not held */
    struct lock *lock = lock_open(&settings);
    if (lock != NULL)
        return lock;
    log_error("TOKEN is not a token that --acquire printed%s",
              text_has_quote(token, 1) ? "; it begins with a quote" : "");
    return NULL;
}

/*
 * Reports the result, closes the lock and returns the exit status. `done` is the message for
 * LOCK_OK.
 */
static int finish_request(const struct config *config, struct lock *lock, enum lock_result result,
                          const char *done)
{
    int status = STATUS_LOST;
    char storage[512];
    struct text text = TEXT_OVER(storage);
    if (result == LOCK_OK) {
        log_info("%s", done);
        status = STATUS_OK;
    } else if (result == LOCK_DELETED) {
        log_notice("the lock was lost: it has expired or was removed, or it is on another server "
                   "than that of --url");
    } else if (result == LOCK_TAKEN) {
        report_add_holder(&text, &lock->blocker);
        log_notice("the lock was lost: it is now %s", text.at);
    } else {
        status = report_lock_failure(config, lock);
    }
    lock_close(lock);
    return status;
}

int command_extend(const struct config *config)
{
    struct lock *lock = open_with_token(config);
    if (lock == NULL)
        return STATUS_USAGE;
    struct deadline deadline = {clock_boot_ms() + config->connect_timeout_ms, -1};
    enum lock_result result = lock_extend(lock, &deadline);
    return finish_request(config, lock, result, "extended");
}

int command_release(const struct config *config)
{
    struct lock *lock = open_with_token(config);
    if (lock == NULL)
        return STATUS_USAGE;
    /* the exit status of the work is unknown */
    struct lock_run_record record = {.duration_ms = -1, .status = -1, .only_if_held = true};
    struct waiting waiting;
    const struct lock_progress progress = waiting_begin(&waiting, config);
    struct deadline deadline = {CLOCK_NEVER, -1};
    if (config->from[OPTION_CONNECT_TIMEOUT].source != SOURCE_DEFAULT)
        deadline.at_ms = clock_boot_ms() + config->connect_timeout_ms;
    enum lock_result result = lock_release(lock, &record, &progress, &deadline);
    waiting_end(&waiting);
    return finish_request(config, lock, result, "released");
}

/* `fence`: the fencing token of a run; 0: the lock was opened with a token. */
static int check(const struct config *config, struct lock *lock, int64_t fence)
{
    struct deadline deadline = {clock_boot_ms() + config->connect_timeout_ms, -1};
    enum lock_result result = lock_check(lock, fence, &deadline);
    return finish_request(config, lock, result, "still held");
}

/*
 * Checks the run that this process belongs to. Its key consists of the prefix and the encoded name.
 */
static int check_own_run(const struct config *config)
{
    const char *name = getenv("REDISLOCK_NAME");
    const char *key = getenv("REDISLOCK_LOCK_KEY");
    const char *fence = getenv("REDISLOCK_FENCE");
    bool is_run = name != NULL && key != NULL && fence != NULL && strtoll(fence, NULL, 10) > 0 &&
                  strlen(key) >= keys_encoded_length(name);
    if (!is_run || (config->name != NULL && strcmp(config->name, name) != 0)) {
        log_error("TOKEN is missing; without it, --check works only in a command that redislock "
                  "runs for this lock");
        return STATUS_USAGE;
    }
    char storage[KEYS_PREFIX_MAX + 1];
    struct text prefix = TEXT_OVER(storage);
    text_add_bytes(&prefix, key, strlen(key) - keys_encoded_length(name));
    log_setup(&(const struct log_settings){name, config->log_format, config->verbose, -1});
    struct lease lease = {.ttl_ms = config->ttl_ms};
    struct lock_settings settings = session_lock_settings(config, &lease);
    settings.name = name;
    settings.prefix = prefix.at;
    struct lock *lock = lock_open(&settings);
    if (lock != NULL)
        return check(config, lock, strtoll(fence, NULL, 10));
    log_error("out of memory");
    return STATUS_OS;
}

int command_check(const struct config *config)
{
    const char *own = getenv("REDISLOCK_NAME");
    /* REDISLOCK_TOKEN may be that of another lock, which an outer script has acquired */
    bool is_own = config->token == NULL && config->name != NULL && own != NULL &&
                  strcmp(config->name, own) == 0 && getenv("REDISLOCK_LOCK_KEY") != NULL;
    if (config->name == NULL || token_of(config) == NULL || is_own)
        return check_own_run(config);
    struct lock *lock = open_with_token(config);
    return lock != NULL ? check(config, lock, 0) : STATUS_USAGE;
}
