/*
 * Builds strings in the caller's storage:
 *
 *     char storage[64];
 *     struct text path = TEXT_OVER(storage);
 *     text_addf(&path, "/proc/%d/stat", pid);
 *     open(path.at, ...);
 *
 * The string always ends with a NUL. What does not fit is left out, and `cut` is set. The
 * cut is between two UTF-8 characters.
 */
#ifndef REDISLOCK_BASE_TEXT_H
#define REDISLOCK_BASE_TEXT_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct text {
    char *at;        /* the storage, at least 1 byte */
    size_t length;   /* without the NUL */
    size_t capacity; /* with the NUL */
    bool cut;        /* something did not fit */
};

/* Returns an empty text that uses a char array as its storage. */
#define TEXT_OVER(array) text_over((array), sizeof(array))
struct text text_over(char *storage, size_t capacity);

void text_add(struct text *text, const char *string);
void text_add_bytes(struct text *text, const char *bytes, size_t length);
void text_add_char(struct text *text, char c);
void text_add_int(struct text *text, int64_t number);
/*
 * Not for what every run needs: the first call of printf(3) takes 1% of a short run and 128 KiB of
 * memory.
 */
void text_addf(struct text *text, const char *format, ...) __attribute__((format(printf, 2, 3)));
void text_addv(struct text *text, const char *format, va_list arguments)
    __attribute__((format(printf, 2, 0)));

/*
 * Adds `string` for a terminal or a log. Control characters, invisible characters, backslashes and
 * bytes that are not valid UTF-8 become \xNN.
 */
void text_add_visible(struct text *text, const char *string);

/* Adds `string` to a JSON string. Bytes that are not valid UTF-8 become U+FFFD. */
void text_add_json(struct text *text, const char *string);

/* Adds `bytes` and replaces each byte that is not plain with %XX. '%' must not be plain. */
void text_add_encoded(struct text *text, const char *bytes, size_t length,
                      bool (*is_plain)(unsigned char byte));

/*
 * Adds `bytes` and replaces each %XX with its byte. Returns false if the encoding is not valid: two
 * digits must follow a '%', and the other bytes must be plain. With NULL, every byte is plain, and
 * the digits can be lower-case.
 */
bool text_add_decoded(struct text *text, const char *bytes, size_t length,
                      bool (*is_plain)(unsigned char byte));

/* Adds a time in milliseconds since 1970 as 2026-01-31T02:00:00.123Z. */
void text_add_timestamp(struct text *text, int64_t wall_ms);

/* Adds a duration as 850ms, 12s, 3m12s, 2h05m or 4d03h. */
void text_add_duration(struct text *text, int64_t duration_ms);

/* Returns the length of a text that was cut, without the part of a UTF-8 character at its end. */
size_t text_whole_length(const char *bytes, size_t length);

/* Returns the length of a text after a cut to at most `most` bytes, as a precision for "%.*s". */
int text_cut_length(const char *bytes, size_t length, size_t most);

/*
 * Returns how many bytes of UTF-8 text fit into `width` columns. `*used` is the number of columns
 * that they fill.
 */
size_t text_fit(const char *string, size_t width, size_t *used);

/*
 * Returns the part of `string` after `word`, or NULL if `string` does not start with `word`.
 * Ignores the case of ASCII letters.
 */
const char *text_after(const char *string, const char *word);

/*
 * Returns the number of typing errors between `a` and `b`: bytes that are missing, added, replaced
 * or swapped with the next one. Ignores the case of ASCII letters. Returns SIZE_MAX if `b` is longer
 * than TEXT_DISTANCE_MAX.
 */
#define TEXT_DISTANCE_MAX 512
size_t text_distance(const char *a, const char *b);

/*
 * Returns the number that `bytes` consists of, or -1 if it is not a decimal number from 0 to `max`.
 */
int64_t text_parse_number(const char *bytes, size_t length, int64_t max);

/* Returns the length of the byte order mark of UTF-8 at the start of `bytes`, or 0. */
size_t text_byte_order_mark(const char *bytes, size_t length);

/* Returns true if the contents of a file look like UTF-16, as PowerShell writes it. */
bool text_is_utf16(const char *bytes, size_t length);
#define TEXT_IS_UTF16 "its encoding is UTF-16; save it as UTF-8"

/*
 * Finds the first character that word processors and web pages use instead of an ASCII one, in the
 * first `length` bytes of a string. Returns TEXT_DASH, "a typographic quote", "a typographic space" or NULL.
 */
const char *text_find_typographic(const char *string, size_t length);
#define TEXT_DASH "a typographic dash"

/* Returns true if an ASCII or typographic quote begins in the first `length` bytes of a string. */
bool text_has_quote(const char *string, size_t length);

/*
 * Compares up to `length` bytes of two strings without regard to ASCII case. strncasecmp(3) would
 * bring 120 kB of locale tables into the memory of every run.
 */
bool text_equal_any_case(const char *a, const char *b, size_t length);

#endif
