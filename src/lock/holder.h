/*
 * The value of a lock's key, which describes the holder. It is one line without blanks:
 *
 *     redislock1:TOKEN:FENCE:KIND:START:TTL:HOST:BOOT:PID:USER:COMMAND
 *
 * The text fields are percent-encoded. KIND ends with the number of the slot, if there is one, as
 * in "slot3". The scripts in src/lua write the first five fields, and the functions below the rest.
 * Any other value belongs to another program.
 */
#ifndef REDISLOCK_LOCK_HOLDER_H
#define REDISLOCK_LOCK_HOLDER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/secret.h"
#include "base/text.h"

#define HOLDER_VALUE_MAX 1024 /* a longer value belongs to another program */
#define HOLDER_FIELD_MAX 255
#define HOLDER_SLOTS_MAX 64

enum holder_kind {
    HOLDER_OTHER_PROGRAM,
    HOLDER_HELD, /* exclusively */
    HOLDER_SHARED,
    HOLDER_SLOT,
    HOLDER_GRANTED, /* granted to a waiter that has not claimed it yet */
    HOLDER_PAUSE,   /* --pause; stored as a residue with the fencing token 0 */
    HOLDER_RESIDUE  /* the run has ended, but the lock remains held for the minimum hold time */
};

struct holder {
    enum holder_kind kind;
    int slot;                     /* 0: none */
    char token[TOKEN_LENGTH + 1]; /* "" with HOLDER_PAUSE and HOLDER_RESIDUE */
    int64_t fence;                /* the fencing token */
    int64_t start_ms;             /* since 1970, by the server's clock */
    int64_t ttl_ms;
    int64_t pid;
    char host[HOLDER_FIELD_MAX + 1];
    char boot[HOLDER_FIELD_MAX +
              1]; /* when the host was booted, in seconds since 1970 by its own clock */
    char user[HOLDER_FIELD_MAX + 1];
    char command[HOLDER_FIELD_MAX + 1];
    /* Compare these two, and print only the others, in which passwords may be hidden. */
    char stored_host[HOLDER_FIELD_MAX + 1];
    char stored_command[HOLDER_FIELD_MAX + 1];
};

/* Parses a value. If it belongs to another program, all fields are 0. */
void holder_parse(const char *value, size_t length, struct holder *holder);

/* Decodes one text field, which a script may have cut. Returns false if it is not valid. */
bool holder_read_word(const char *at, size_t length, char word[HOLDER_FIELD_MAX + 1]);

/*
 * Overwrites passwords in the text fields. Call this before you show a value that a server has
 * sent.
 */
void holder_hide_secrets(struct holder *holder);

/* Reads the name of this host, as values contain it. */
void holder_read_host(char host[HOLDER_FIELD_MAX + 1]);

/* Returns true if the holder is or was a process of this host, since the host was booted. */
bool holder_is_on_this_host(const struct holder *holder);

/* Adds the fields from TTL to COMMAND for a process of this host and user. */
void holder_add_tail(struct text *text, int64_t ttl_ms, pid_t pid, const char *command);

/* Adds `value` with another fencing token. */
void holder_add_with_fence(struct text *text, const struct text *value, int64_t fence);

/* Adds the value for the rest of the minimum hold time, which has no token. */
void holder_add_residue(struct text *text, const struct holder *holder);

#endif
