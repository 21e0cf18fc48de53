/*
 * Calls the Lua scripts of src/lua. The build takes the names of the arguments from each script:
 *
 *     const struct script_call call = {
 *         .script = &SCRIPT_CHECK,
 *         .keys = keys,
 *         .arguments[SCRIPT_ARG_TIME] = script_number(clock_wall_ms()),
 *         .arguments[CHECK_ARG_WANTED_VALUE] = script_text(&value),
 *         .arguments[CHECK_ARG_WANTED_FENCE] = script_number(fence),
 *     };
 *     error = script_run(server, &reply, deadline, &call);
 */
#ifndef REDISLOCK_REDIS_SCRIPT_H
#define REDISLOCK_REDIS_SCRIPT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/clock.h"
#include "base/text.h"
#include "lua/scripts.h"
#include "redis/server.h"

#define SCRIPT_ARGUMENTS_MAX 102 /* UNLOCK: the time, a host and the values of 100 holders */
#define SCRIPT_ARG_TIME      0   /* the client's time, for all scripts except RENEW and WAKE */

/* Create it with one of the three functions below. */
struct script_argument {
    const char *bytes; /* NULL: a number, which is in `digits` */
    size_t length;     /* a NULL with the length 0 ends the list */
    char digits[24];
};

struct script_argument script_text(const struct text *text); /* not copied */
struct script_argument script_word(const char *word);        /* not copied */
struct script_argument script_number(int64_t number);

struct script_call {
    const struct script *script;
    const struct text *keys; /* the script gets the first script->key_count of them */

    /* Give all of them, or none. redislock aborts if one was forgotten. */
    struct script_argument arguments[SCRIPT_ARGUMENTS_MAX];

    /*
     * A key that never exists, or NULL. It is deleted after the script has run, which only a
     * primary allows. Use this if the script may return without a write: a replica would run it,
     * too, and its data may be old.
     */
    const struct text *probe;

    /*
     * A channel to subscribe to in the same transaction, so that no message is lost; or NULL. Not
     * with a probe.
     */
    const struct text *channel;

    /* send the text instead of the hash; for a script that must run even if no reply arrives */
    bool by_text;
    enum server_purpose purpose;
};

/*
 * Runs a script. Sends its text if the server does not know its hash, and follows the redirects of
 * a cluster.
 *
 * On NO_FAILURE, `*reply` is an array with at least one item. It is valid until the next call for
 * this server. FAILURE_DENIED with a channel: the server does not allow subscriptions in a
 * transaction. Call the script without the channel. It may have run already. server_why describes
 * every error.
 */
enum failure script_run(struct server *server, const struct reply **reply,
                        const struct deadline *deadline, const struct script_call *call);

/*
 * Runs `count` calls of one script that only reads, in one round trip. The replies are valid until
 * the next call for this server. They can be errors, also redirects: see server_note_refusal.
 * FAILURE_NONSENSE can mean that the replies together are too large.
 */
enum failure script_run_many(struct server *server, const struct reply **replies,
                             const struct deadline *deadline, const struct script_call *calls,
                             int count);

#endif
