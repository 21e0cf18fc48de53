/*
 * The names of a lock's keys in Redis.
 *
 * The lock itself is PREFIX + NAME, with braces, '%' and control characters percent-encoded in
 * NAME. The other keys are PREFIX{LOCK}:PART. The braces make Redis Cluster store all keys of a
 * lock on the same node.
 */
#ifndef REDISLOCK_LOCK_KEYS_H
#define REDISLOCK_LOCK_KEYS_H

#include "base/secret.h"
#include "base/text.h"

#define KEYS_PREFIX_MAX 128
#define KEYS_NAME_MAX   512
#define KEYS_LENGTH_MAX (2 * KEYS_PREFIX_MAX + 3 * KEYS_NAME_MAX + TOKEN_LENGTH + 32)

/* The order in which the scripts expect the keys; see src/lua/lib/base.lua. */
enum keys_part {
    KEYS_LOCK,      /* string: the value of the exclusive holder */
    KEYS_STATE,     /* hash: fencing token, counters, last run */
    KEYS_QUEUE,     /* sorted set: the waiters */
    KEYS_HOLDERS,   /* sorted set: the holders of a shared lock or of slots */
    KEYS_LEASES,    /* sorted set: until when a waiter counts as alive */
    KEYS_TOMBSTONE, /* exists if the attempt with this token was cancelled */
    KEYS_PROBE,     /* never exists; see script.h */
    KEYS_COUNT
};

struct keys {
    struct text all[KEYS_COUNT];
    struct text channel; /* the pub/sub channel of the waiter with this token */
    char storage[(KEYS_COUNT + 1) * (KEYS_LENGTH_MAX + 1)]; /* short names use only the start */
};

/*
 * Makes all names. `prefix` must not contain braces. `token` is only part of the tombstone and the
 * channel.
 */
void keys_make(struct keys *keys, const char *prefix, const char *name, const char *token);

/*
 * Adds the NAME to which an encoded name belongs. Returns false if there is none, or if it does not
 * fit.
 */
bool keys_decode(const char *encoded, size_t length, struct text *name);

/* Returns the length of NAME after encoding. */
size_t keys_encoded_length(const char *name);

#endif
