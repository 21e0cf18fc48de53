/*
 * Sends the call of a script, and checks the form of its reply. A script is called by its hash.
 * Redis loses all scripts when it is restarted, so this can fail with NOSCRIPT. Then nothing has
 * run, and the text is sent.
 */
#include "redis/script.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define REDIRECTS_MAX 5 /* of one call; a cluster without faults needs one */
#define WORDS_MAX     (SCRIPT_ARGUMENTS_MAX + 16)

/* The words of one command. */
struct words {
    int count;
    const char *words[WORDS_MAX];
    size_t lengths[WORDS_MAX];
    char key_count[16];
};

struct script_argument script_text(const struct text *text)
{
    return (struct script_argument){.bytes = text->at, .length = text->length};
}

struct script_argument script_word(const char *word)
{
    return (struct script_argument){.bytes = word, .length = strlen(word)};
}

struct script_argument script_number(int64_t number)
{
    struct script_argument argument = {.bytes = NULL};
    struct text digits = TEXT_OVER(argument.digits);
    text_add_int(&digits, number);
    argument.length = digits.length;
    return argument;
}

static void add_word(struct words *words, const char *bytes, size_t length)
{
    words->words[words->count] = bytes;
    words->lengths[words->count] = length;
    words->count++;
}

static bool is_given(const struct script_argument *argument)
{
    return argument->bytes != NULL || argument->length > 0;
}

/* The compiler cannot find a forgotten argument, because it fills the gap with zeros. */
static bool has_all_arguments_or_none(const struct script_call *call)
{
    for (int i = 1; i < call->script->argument_count; i++)
        if (is_given(&call->arguments[i]) != is_given(&call->arguments[0]))
            return false;
    return true;
}

/* EVALSHA or EVAL, the script, the number of keys, the keys, the arguments. */
static struct client_command make_command(struct words *words, const struct script_call *call,
                                          bool by_text)
{
    const struct script *script = call->script;
    struct text key_count = TEXT_OVER(words->key_count);
    assert(has_all_arguments_or_none(call));
    text_add_int(&key_count, script->key_count);
    words->count = 0;
    add_word(words, by_text ? "EVAL" : "EVALSHA", by_text ? 4 : 7);
    add_word(words, by_text ? script->text : script->sha1,
             by_text ? script->length : strlen(script->sha1));
    add_word(words, key_count.at, key_count.length);
    for (int i = 0; i < script->key_count; i++)
        add_word(words, call->keys[i].at, call->keys[i].length);
    for (int i = 0; i < SCRIPT_ARGUMENTS_MAX && is_given(&call->arguments[i]); i++) {
        const struct script_argument *argument = &call->arguments[i];
        add_word(words, argument->bytes != NULL ? argument->bytes : argument->digits,
                 argument->length);
    }
    words->words[words->count] = NULL;
    return (struct client_command){words->words, words->lengths};
}

static enum failure note_if_bad_reply(struct server *server, const struct reply *reply)
{
    if (reply->kind == REPLY_ERROR)
        return server_note_refusal(server, reply);
    if (reply->kind != REPLY_ARRAY || reply->count == 0)
        return server_note_nonsense(server, "sent an unexpected reply to a script");
    return NO_FAILURE;
}

static enum failure run_plain(struct server *server, const struct client_command *script,
                              const struct script_call *call, const struct reply **reply,
                              const struct deadline *deadline)
{
    const struct text *probe = call->probe;
    /* the reply to a plain DEL does not tell a replica from a primary if the disk is full */
    static const char delete[] = "return redis.call('DEL',KEYS[1])";
    const struct reply *replies[2];
    const struct client_command commands[2] = {
        *script,
        CLIENT_COMMAND("EVAL", delete, "1", probe != NULL ? probe->at : ""),
    };
    enum failure error =
        server_call(server, call->purpose, commands, probe != NULL ? 2 : 1, replies, deadline);
    if (error != NO_FAILURE)
        return error;
    if (probe != NULL && replies[1]->kind == REPLY_ERROR && replies[0]->kind != REPLY_ERROR) {
        error = server_note_refusal(server, replies[1]);
        /* a primary may refuse it too, for example because its disk is full */
        if (error == FAILURE_READONLY || failure_is(error, FAILURE_BUSY))
            return error;
    }
    *reply = replies[0];
    return note_if_bad_reply(server, *reply);
}

/*
 * Some servers refuse SUBSCRIBE or scripts in a transaction, each with a text of its own:
 * "SUBSCRIBE inside MULTI is not allowed" (Kvrocks), "command not supported inside transaction"
 * (ElastiCache Serverless).
 */
static enum failure note_refused_transaction(struct server *server, const struct reply *error,
                                             bool has_ended)
{
    enum failure failure = server_note_refusal(server, error);
    if (!has_ended) /* the connection may be subscribed, or in the transaction */
        server_disconnect(server);
    return failure == FAILURE_NONSENSE ? FAILURE_DENIED : failure;
}

static enum failure run_and_subscribe(struct server *server, const struct client_command *script,
                                      const struct text *channel, const struct reply **reply,
                                      const struct deadline *deadline)
{
    const struct client_command commands[4] = {
        CLIENT_COMMAND("MULTI"),
        *script,
        CLIENT_COMMAND("SUBSCRIBE", channel->at),
        CLIENT_COMMAND("EXEC"),
    };
    const struct reply *replies[4];
    enum failure error = server_call(server, SERVER_ACQUIRES, commands, 4, replies, deadline);
    if (failure_is(error, FAILURE_UNREACHABLE) &&
        server_probe_close_on_subscribe(server, channel, deadline))
        return FAILURE_DENIED;
    if (error != NO_FAILURE && server_outcome_unknown(server))
        server_disconnect(server); /* it may be subscribed */
    if (error != NO_FAILURE)
        return error;
    const struct reply *results = replies[3];
    bool was_aborted = replies[0]->kind != REPLY_ERROR && results->kind == REPLY_ERROR &&
                       text_after(results->bytes, "execabort") != NULL;
    for (int i = 0; i < 4; i++) /* the first error is the reason why EXEC fails */
        if (replies[i]->kind == REPLY_ERROR)
            return note_refused_transaction(server, replies[i], was_aborted);
    if (results->kind != REPLY_ARRAY || results->count != 2) {
        server_disconnect(server);
        return server_note_nonsense(server, "sent an unexpected reply to a transaction");
    }
    if (results->items[1].kind == REPLY_ERROR)
        return note_refused_transaction(server, &results->items[1], true);
    server_note_subscribed(server);
    *reply = &results->items[0];
    return note_if_bad_reply(server, *reply);
}

static enum failure run_once(struct server *server, const struct script_call *call, bool by_text,
                             const struct reply **reply, const struct deadline *deadline)
{
    struct words words;
    const struct client_command script = make_command(&words, call, by_text);
    return call->channel != NULL
               ? run_and_subscribe(server, &script, call->channel, reply, deadline)
               : run_plain(server, &script, call, reply, deadline);
}

enum failure script_run(struct server *server, const struct reply **reply,
                        const struct deadline *deadline, const struct script_call *call)
{
    enum failure error = FAILURE_REDIRECTED;
    server_end_ask(server);
    for (int i = 0; i <= REDIRECTS_MAX && error == FAILURE_REDIRECTED; i++) {
        if (i > 0 && !server_follow(server)) {
            error = FAILURE_IS_CLUSTER;
            break;
        }
        error = run_once(server, call, call->by_text, reply, deadline);
        if (error == FAILURE_NO_SCRIPT && !call->by_text)
            error = run_once(server, call, true, reply, deadline);
    }
    server_give_up(server, error);
    return error;
}

enum failure script_run_many(struct server *server, const struct reply **replies,
                             const struct deadline *deadline, const struct script_call *calls,
                             int count)
{
    struct words *words = calloc((size_t)count, sizeof(*words));
    struct client_command *commands = calloc((size_t)count, sizeof(*commands));
    enum failure error = FAILURE_OS;
    if (words != NULL && commands != NULL) {
        for (int i = 0; i < count; i++) /* the first call loads the script for the others */
            commands[i] = make_command(&words[i], &calls[i], i == 0);
        server_end_ask(server);
        error = server_call(server, calls->purpose, commands, count, replies, deadline);
    }
    free(words);
    free(commands);
    return error;
}
