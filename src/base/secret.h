/*
 * Passwords in memory, and random numbers.
 *
 * A secret owns a copy of its bytes on the heap until secret_wipe overwrites and frees it. Never
 * print a secret or put it into an environment. main() makes sure that there is no core file, and
 * that only root can read the memory.
 */
#ifndef REDISLOCK_BASE_SECRET_H
#define REDISLOCK_BASE_SECRET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct secret {
    char *bytes;   /* followed by a NUL, but may also contain NULs; NULL: not set */
    size_t length; /* without the final NUL */
};

#define SECRET_NONE ((struct secret){NULL, 0})

/* Initialises libsodium. Call it before the other functions. Returns false on failure. */
bool secret_init(void);

/*
 * Replaces `secret` with a copy of `length` bytes. Returns false if memory runs out; `secret` is
 * then unchanged.
 */
bool secret_set(struct secret *secret, const char *bytes, size_t length);

/* Overwrites and frees the copy, if there is one. */
void secret_wipe(struct secret *secret);

/*
 * Overwrites every password of this process in a text from a server, before the text is printed.
 * Passwords of less than 4 bytes are ignored, because they can be part of any word. Never
 * decide anything from the result: a password may be a word such as "redis".
 */
void secret_hide(char *bytes, size_t length);

/*
 * Does the same in `shown`, a copy of the first `shown_length` bytes of a text, and leaves the text
 * unchanged. Also hides the start of a password that the copy has cut.
 */
void secret_hide_in_copy(char *shown, size_t shown_length, const char *bytes, size_t length);

/* Overwrites `length` bytes of other storage, such as an argument or a buffer. */
void secret_wipe_bytes(void *bytes, size_t length);

/* A token is the random value that identifies the holder of a lock. */
#define TOKEN_BYTES  20                /* 160 random bits */
#define TOKEN_LENGTH (TOKEN_BYTES * 2) /* in hexadecimal digits */

/* Writes a new token and a NUL. Ends the process if the kernel has no random bytes. */
void token_make(char token[TOKEN_LENGTH + 1]);

/* Returns a random number below `bound`, which must not be 0. */
uint32_t random_below(uint32_t bound);

#endif
