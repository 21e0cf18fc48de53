/*
 * The replies of a server, and the reader that parses them.
 *
 * hiredis does the parsing, but the memory belongs to the reader and is limited. A malicious server
 * can only make a reply fail.
 */
#ifndef REDISLOCK_REDIS_REPLY_H
#define REDISLOCK_REDIS_REPLY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum reply_kind {
    REPLY_NIL,
    REPLY_STATUS, /* +OK */
    REPLY_ERROR,  /* -ERR … */
    REPLY_INTEGER,
    REPLY_STRING,
    REPLY_ARRAY
};

struct reply {
    enum reply_kind kind;
    int64_t integer;     /* INTEGER */
    const char *bytes;   /* STATUS, ERROR, STRING: followed by a NUL, but may also contain NULs */
    size_t length;       /* of bytes */
    struct reply *items; /* ARRAY */
    size_t count;
};

/* Returns true if the reply is a string or a status with this text. */
bool reply_is(const struct reply *reply, const char *text);

/* Returns true for a reply of pub/sub: "subscribe", "unsubscribe" or "message". */
bool reply_is_push(const struct reply *reply, const char *kind);

/* Overwrites passwords in the text of a reply, before it is printed. */
void reply_hide_secrets(const struct reply *reply);

/*
 * Stores the value of an integer, or of a string of digits. Returns false for any other reply, and
 * for a number beyond REPLY_NUMBER_MAX in either direction; `*number` is then unchanged.
 */
#define REPLY_NUMBER_MAX                                                                           \
    (INT64_C(1) << 53) /* Lua cannot represent larger numbers, and sums of a few do not overflow */
bool reply_number(const struct reply *reply, int64_t *number);

struct reply_reader;

/* Returns NULL if memory runs out. */
struct reply_reader *reply_reader_open(void);
void reply_reader_close(struct reply_reader *reader);

/* Frees all replies. */
void reply_reader_reset(struct reply_reader *reader);

/* Adds data from the server. Returns false if a reply is too large. Then close the connection. */
bool reply_reader_feed(struct reply_reader *reader, const char *bytes, size_t length);

/* Returns true if there is data after the last reply. */
bool reply_reader_has_more(const struct reply_reader *reader);

enum reply_reader_result { REPLY_READER_DONE, REPLY_READER_MORE, REPLY_READER_BROKEN };

/*
 * Returns the next complete reply, which is valid until reply_reader_reset. MORE: more data is
 * necessary. BROKEN: this is not the protocol RESP2, or the reply is too large. Then close the
 * connection.
 */
enum reply_reader_result reply_reader_next(struct reply_reader *reader, const struct reply **reply);

#endif
