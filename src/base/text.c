/*
 * Builds, escapes and parses strings. text_add_visible and text_add_json add a character or its
 * escape sequence completely or not at all.
 */
#include "base/text.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

struct text text_over(char *storage, size_t capacity)
{
    storage[0] = '\0';
    return (struct text){.at = storage, .length = 0, .capacity = capacity, .cut = false};
}

static bool continues_character(char byte)
{
    return (byte & 0xc0) == 0x80;
}

static size_t character_length(char first_byte)
{
    unsigned lead = (unsigned char)first_byte;
    return lead < 0x80 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
}

size_t text_whole_length(const char *bytes, size_t length)
{
    for (size_t part = 1; part < 4 && part <= length; part++)
        if (!continues_character(bytes[length - part]))
            return character_length(bytes[length - part]) > part ? length - part : length;
    return length;
}

int text_cut_length(const char *bytes, size_t length, size_t most)
{
    return (int)(length <= most ? length : text_whole_length(bytes, most));
}

void text_add_bytes(struct text *text, const char *bytes, size_t length)
{
    size_t room = text->capacity - 1 - text->length;
    if (length > room) {
        length = text_whole_length(bytes, room);
        text->cut = true;
    }
    if (length > 0) {
        memcpy(text->at + text->length, bytes, length);
        text->length += length;
        text->at[text->length] = '\0';
    }
}

void text_add(struct text *text, const char *string)
{
    text_add_bytes(text, string, strlen(string));
}

void text_add_char(struct text *text, char c)
{
    text_add_bytes(text, &c, 1);
}

void text_add_int(struct text *text, int64_t number)
{
    char digits[20];
    size_t at = sizeof(digits);
    uint64_t rest = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    do {
        digits[--at] = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (number < 0)
        digits[--at] = '-';
    text_add_bytes(text, digits + at, sizeof(digits) - at);
}

void text_addf(struct text *text, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    text_addv(text, format, arguments);
    va_end(arguments);
}

void text_addv(struct text *text, const char *format, va_list arguments)
{
    size_t space = text->capacity - text->length;
    char *end = text->at + text->length;
    int written = vsnprintf(end, space, format, arguments);
    if (written < 0 || (size_t)written >= space) {
        end[text_whole_length(end, strlen(end))] = '\0';
        text->cut = true;
    }
    text->length += strlen(end);
}

/*
 * Returns the length of the UTF-8 character at `bytes` and its code point, or 0 if it is not valid:
 * overlong, a surrogate, or above U+10FFFF.
 */
static size_t decode_utf8(const char *bytes, unsigned *code)
{
    static const unsigned least[] = {0, 0, 0x80, 0x800, 0x10000}; /* the smallest code by length */
    unsigned lead = (unsigned char)bytes[0];
    size_t length = character_length(bytes[0]);
    if (continues_character(bytes[0]))
        return 0;
    *code = lead & (0xffU >> length);
    for (size_t i = 1; i < length; i++) {
        if (!continues_character(bytes[i]))
            return 0;
        *code = *code << 6 | (bytes[i] & 0x3f);
    }
    bool is_surrogate = *code >= 0xd800 && *code <= 0xdfff;
    return *code >= least[length] && *code <= 0x10ffff && !is_surrogate ? length : 0;
}

/*
 * Returns true for control characters, the separators of lines and paragraphs, and code points with
 * the Unicode property Default_Ignorable_Code_Point. Terminals do not show the latter, so two names
 * could look the same.
 */
static bool is_invisible(unsigned code)
{
    static const struct {
        unsigned first;
        unsigned last;
    } invisible[] = {{0, 0x1f},          {0x7f, 0x9f},       {0xad, 0xad},      {0x34f, 0x34f},
                     {0x61c, 0x61c},     {0x115f, 0x1160},   {0x17b4, 0x17b5},  {0x180b, 0x180f},
                     {0x200b, 0x200f},   {0x2028, 0x202e},   {0x2060, 0x206f},  {0x3164, 0x3164},
                     {0xfe00, 0xfe0f},   {0xfeff, 0xfeff},   {0xffa0, 0xffa0},  {0xfff0, 0xfff8},
                     {0x1bca0, 0x1bca3}, {0x1d173, 0x1d17a}, {0xe0000, 0xe0fff}};
    if (code >= ' ' && code < 0x7f)
        return false;
    for (size_t i = 0; i < sizeof(invisible) / sizeof(invisible[0]); i++)
        if (code >= invisible[i].first && code <= invisible[i].last)
            return true;
    return false;
}

/* Adds a character, whose `length` is 0 if it is a byte that is not valid. */
typedef void add_character(struct text *text, const char *bytes, size_t length, unsigned code);

static void add_visible(struct text *text, const char *bytes, size_t length, unsigned code)
{
    if (length > 0 && code != '\\' && !is_invisible(code)) {
        text_add_bytes(text, bytes, length);
        return;
    }
    for (size_t i = 0; i == 0 || i < length; i++)
        text_addf(text, "\\x%02x", (unsigned char)bytes[i]);
}

static void add_json(struct text *text, const char *bytes, size_t length, unsigned code)
{
    static const char with_letter[] = "\"\\\b\f\n\r\t";
    const char *found = code > 0 && code < 0x80 ? strchr(with_letter, (int)code) : NULL;
    if (length == 0)
        text_add(text, "\xef\xbf\xbd"); /* U+FFFD */
    else if (found != NULL)
        text_addf(text, "\\%c", "\"\\bfnrt"[found - with_letter]);
    else if (!is_invisible(code))
        text_add_bytes(text, bytes, length);
    else if (code <= 0xffff)
        text_addf(text, "\\u%04x", code);
    else /* a surrogate pair */
        text_addf(text, "\\u%04x\\u%04x", 0xd800 + ((code - 0x10000) >> 10),
                  0xdc00 + (code & 0x3ff));
}

static void add_characters(struct text *text, const char *string, add_character *add)
{
    while (*string != '\0' && !text->cut) {
        size_t before = text->length;
        unsigned code = 0;
        size_t length = decode_utf8(string, &code);
        add(text, string, length, code);
        if (text->cut) {
            text->length = before;
            text->at[before] = '\0';
        }
        string += length > 0 ? length : 1;
    }
}

void text_add_visible(struct text *text, const char *string)
{
    add_characters(text, string, add_visible);
}

void text_add_json(struct text *text, const char *string)
{
    add_characters(text, string, add_json);
}

void text_add_encoded(struct text *text, const char *bytes, size_t length,
                      bool (*is_plain)(unsigned char byte))
{
    for (size_t i = 0; i < length; i++) {
        if (is_plain((unsigned char)bytes[i]))
            text_add_char(text, bytes[i]);
        else
            text_addf(text, "%%%02X", (unsigned char)bytes[i]);
    }
}

/* Returns the value of two hexadecimal digits, or -1. */
static int hex_byte(const char *two, const char *digits)
{
    const char *high = two[0] != '\0' ? strchr(digits, two[0]) : NULL;
    const char *low = high != NULL && two[1] != '\0' ? strchr(digits, two[1]) : NULL;
    return low != NULL ? (int)((high - digits) % 16 * 16 + (low - digits) % 16) : -1;
}

bool text_add_decoded(struct text *text, const char *bytes, size_t length,
                      bool (*is_plain)(unsigned char byte))
{
    /* a lower-case digit stands 16 places after the same upper-case digit */
    const char *digits = is_plain != NULL ? "0123456789ABCDEF" : "0123456789ABCDEF0123456789abcdef";
    for (size_t i = 0; i < length; i++) {
        bool is_encoded = bytes[i] == '%';
        int byte = (unsigned char)bytes[i];
        if (is_encoded) {
            byte = length - i > 2 ? hex_byte(bytes + i + 1, digits) : -1;
            i += 2;
        }
        if (byte < 0 || (!is_encoded && is_plain != NULL && !is_plain((unsigned char)byte)))
            return false;
        text_add_char(text, (char)byte);
    }
    return true;
}

void text_add_timestamp(struct text *text, int64_t wall_ms)
{
    int64_t ms = wall_ms > 0 ? wall_ms : 0;
    time_t seconds = (time_t)(ms / 1000);
    struct tm utc;
    (void)gmtime_r(&seconds, &utc);
    text_addf(text, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", utc.tm_year + 1900, utc.tm_mon + 1,
              utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec, (int)(ms % 1000));
}

void text_add_duration(struct text *text, int64_t duration_ms)
{
    long long ms = duration_ms > 0 ? duration_ms : 0;
    long long seconds = ms / 1000;
    long long minutes = seconds / 60;
    long long hours = minutes / 60;
    if (ms > 0 && seconds == 0)
        text_addf(text, "%lldms", ms);
    else if (minutes == 0)
        text_addf(text, "%llds", seconds);
    else if (hours == 0)
        text_addf(text, "%lldm%02llds", minutes, seconds % 60);
    else if (hours < 24)
        text_addf(text, "%lldh%02lldm", hours, minutes % 60);
    else
        text_addf(text, "%lldd%02lldh", hours / 24, hours % 24);
}

/*
 * Returns how many columns a terminal uses for a character: East Asian ones and emoji need two. Some
 * characters between the emoji need only one, but a line that is too short is better than a wrapped
 * one.
 */
static size_t columns_of(unsigned code)
{
    static const struct {
        unsigned first;
        unsigned last;
        size_t columns;
    } ranges[] = {{0x300, 0x36f, 0},     {0x1100, 0x115f, 2},  {0x231a, 0x23f3, 2},
                  {0x2600, 0x27bf, 2},   {0x2b1b, 0x2b55, 2},  {0x2e80, 0x303e, 2},
                  {0x3041, 0xa4cf, 2},   {0xac00, 0xd7a3, 2},  {0xf900, 0xfaff, 2},
                  {0xfe30, 0xfe6f, 2},   {0xff00, 0xff60, 2},  {0xffe0, 0xffe6, 2},
                  {0x1f000, 0x1faff, 2}, {0x20000, 0x3fffd, 2}};
    for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]); i++)
        if (code >= ranges[i].first && code <= ranges[i].last)
            return ranges[i].columns;
    return 1;
}

size_t text_fit(const char *string, size_t width, size_t *used)
{
    size_t length = 0;
    *used = 0;
    while (string[length] != '\0') {
        unsigned code = 0;
        size_t bytes = decode_utf8(string + length, &code);
        size_t columns = bytes > 0 ? columns_of(code) : 1;
        if (columns > width - *used)
            break;
        *used += columns;
        length += bytes > 0 ? bytes : 1;
    }
    return length;
}

static char lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

const char *text_after(const char *string, const char *word)
{
    while (*word != '\0')
        if (lower(*string++) != lower(*word++))
            return NULL;
    return string;
}

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

size_t text_distance(const char *a, const char *b)
{
    /* [i % 3][j]: from the first i bytes of `a` to the first j bytes of `b` */
    size_t distances[3][TEXT_DISTANCE_MAX + 1];
    size_t length = strlen(b);
    size_t i = 0;
    if (length > TEXT_DISTANCE_MAX)
        return SIZE_MAX;
    for (size_t j = 0; j <= length; j++)
        distances[0][j] = j;
    while (a[i++] != '\0') {
        size_t *row = distances[i % 3];
        const size_t *above = distances[(i - 1) % 3];
        row[0] = i;
        for (size_t j = 1; j <= length; j++) {
            bool swapped = i > 1 && j > 1 && lower(a[i - 1]) == lower(b[j - 2]) &&
                           lower(a[i - 2]) == lower(b[j - 1]);
            row[j] = above[j - 1] + (lower(a[i - 1]) != lower(b[j - 1]));
            row[j] = smaller(row[j], smaller(above[j], row[j - 1]) + 1);
            if (swapped)
                row[j] = smaller(row[j], distances[(i - 2) % 3][j - 2] + 1);
        }
    }
    return distances[(i - 1) % 3][length];
}

int64_t text_parse_number(const char *bytes, size_t length, int64_t max)
{
    int64_t number = 0;
    for (size_t i = 0; i < length; i++) {
        int digit = bytes[i] - '0';
        if (digit < 0 || digit > 9 || digit > max || number > (max - digit) / 10)
            return -1;
        number = number * 10 + digit;
    }
    return length > 0 ? number : -1;
}

size_t text_byte_order_mark(const char *bytes, size_t length)
{
    return length >= 3 && memcmp(bytes, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

bool text_is_utf16(const char *bytes, size_t length)
{
    size_t nuls[2] = {0, 0}; /* at even and at odd positions */
    if (length < 4)
        return false;
    for (size_t i = 0; i < length; i++)
        nuls[i % 2] += bytes[i] == '\0';
    bool has_mark = memcmp(bytes, "\xff\xfe", 2) == 0 || memcmp(bytes, "\xfe\xff", 2) == 0;
    /* of an ASCII character, one byte is 0, and always the same one */
    size_t surplus = nuls[0] > nuls[1] ? nuls[0] - nuls[1] : nuls[1] - nuls[0];
    return surplus > (has_mark ? 0 : length / 3);
}

static const char quote[] = "a typographic quote";

const char *text_find_typographic(const char *string, size_t length)
{
    static const char dash[] = TEXT_DASH;
    static const char space[] = "a typographic space";
    static const struct {
        unsigned first;
        unsigned last;
        const char *name;
    } ranges[] = {{0xa0, 0xa0, space},     {0xab, 0xab, quote},     {0xad, 0xad, dash},
                  {0xbb, 0xbb, quote},     {0x2000, 0x200b, space}, {0x2010, 0x2015, dash},
                  {0x2018, 0x201f, quote}, {0x202f, 0x202f, space}, {0x2039, 0x203a, quote},
                  {0x205f, 0x2060, space}, {0x2212, 0x2212, dash},  {0x3000, 0x3000, space},
                  {0xfeff, 0xfeff, space}, {0xff0d, 0xff0d, dash}};
    for (size_t at = 0; at < length && string[at] != '\0'; at++) {
        unsigned code = 0;
        if (decode_utf8(string + at, &code) < 2)
            continue;
        for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]); i++)
            if (code >= ranges[i].first && code <= ranges[i].last)
                return ranges[i].name;
    }
    return NULL;
}

bool text_has_quote(const char *string, size_t length)
{
    for (size_t at = 0; at < length && string[at] != '\0'; at++) {
        if (strchr("\"'", string[at]) != NULL || text_find_typographic(string + at, 1) == quote)
            return true;
    }
    return false;
}

static int lower_case(char c)
{
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

bool text_equal_any_case(const char *a, const char *b, size_t length)
{
    for (size_t i = 0; i < length && (a[i] != '\0' || b[i] != '\0'); i++)
        if (lower_case(a[i]) != lower_case(b[i]))
            return false;
    return true;
}
