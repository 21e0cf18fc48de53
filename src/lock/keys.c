/*
 * Builds the names of a lock's keys. Redis Cluster hashes what is between the first '{' and the next
 * '}', so the lock's own key must not contain braces.
 */
#include "lock/keys.h"

#include <stdbool.h>
#include <string.h>

static bool is_plain(unsigned char byte)
{
    return byte >= 0x20 && byte != 0x7f && byte != '{' && byte != '}' && byte != '%';
}

size_t keys_encoded_length(const char *name)
{
    size_t length = 0;
    for (; *name != '\0'; name++)
        length += is_plain((unsigned char)*name) ? 1 : 3;
    return length;
}

bool keys_decode(const char *encoded, size_t length, struct text *name)
{
    return text_add_decoded(name, encoded, length, is_plain) && !name->cut && name->length > 0 &&
           strlen(name->at) == name->length &&
           keys_encoded_length(name->at) == length; /* otherwise, keys_make would use another key */
}

static struct text text_behind(const struct text *text)
{
    return text_over(text->at + text->length + 1, KEYS_LENGTH_MAX + 1);
}

void keys_make(struct keys *keys, const char *prefix, const char *name, const char *token)
{
    static const char *const parts[KEYS_COUNT] = {
        [KEYS_STATE] = "state",   [KEYS_QUEUE] = "queue",          [KEYS_HOLDERS] = "holders",
        [KEYS_LEASES] = "leases", [KEYS_TOMBSTONE] = "cancelled:", [KEYS_PROBE] = "probe",
    };
    struct text *lock = &keys->all[KEYS_LOCK];
    *lock = text_over(keys->storage, KEYS_LENGTH_MAX + 1);
    text_add(lock, prefix);
    text_add_encoded(lock, name, strlen(name), is_plain);
    for (int part = KEYS_LOCK + 1; part < KEYS_COUNT; part++) {
        struct text *key = &keys->all[part];
        *key = text_behind(&keys->all[part - 1]);
        text_add(key, prefix);
        text_add_char(key, '{');
        text_add(key, lock->at);
        text_add(key, "}:");
        text_add(key, parts[part]);
        if (part == KEYS_TOMBSTONE)
            text_add(key, token);
    }
    keys->channel = text_behind(&keys->all[KEYS_COUNT - 1]);
    text_add(&keys->channel, keys->all[KEYS_QUEUE].at);
    text_add_char(&keys->channel, ':');
    text_add(&keys->channel, token);
}
