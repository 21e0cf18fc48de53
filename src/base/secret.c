/*
 * Stores passwords and makes random numbers. All copies of passwords are in one list, so that
 * secret_hide finds them. Memory is overwritten with libsodium, because a compiler may remove a
 * memset before free.
 */
#include "base/secret.h"

#include <pthread.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define HIDDEN_BYTES_MIN 4

struct copy {
    struct copy *next;
    size_t size;
    char bytes[];
};

static pthread_mutex_t copies_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct copy *copies;

bool secret_init(void)
{
    return sodium_init() >= 0;
}

bool secret_set(struct secret *secret, const char *bytes, size_t length)
{
    struct copy *copy = malloc(sizeof(*copy) + length + 1);
    if (copy == NULL)
        return false;
    memcpy(copy->bytes, bytes, length);
    copy->bytes[length] = '\0';
    copy->size = length + 1;
    secret_wipe(secret);
    pthread_mutex_lock(&copies_mutex);
    copy->next = copies;
    copies = copy;
    pthread_mutex_unlock(&copies_mutex);
    secret->bytes = copy->bytes;
    secret->length = length;
    return true;
}

void secret_wipe(struct secret *secret)
{
    if (secret->bytes == NULL)
        return;
    pthread_mutex_lock(&copies_mutex);
    struct copy **at = &copies;
    while ((*at)->bytes != secret->bytes)
        at = &(*at)->next;
    struct copy *copy = *at;
    *at = copy->next;
    pthread_mutex_unlock(&copies_mutex);
    sodium_memzero(copy->bytes, copy->size);
    free(copy);
    *secret = SECRET_NONE;
}

void secret_hide(char *bytes, size_t length)
{
    secret_hide_in_copy(bytes, length, bytes, length);
}

void secret_hide_in_copy(char *shown, size_t shown_length, const char *bytes, size_t length)
{
    pthread_mutex_lock(&copies_mutex);
    for (const struct copy *copy = copies; copy != NULL; copy = copy->next) {
        size_t secret = strlen(copy->bytes); /* decoding a URL's password makes it shorter */
        size_t at = 0;
        const char *found;
        while (secret >= HIDDEN_BYTES_MIN &&
               (found = memmem(bytes + at, length - at, copy->bytes, secret)) != NULL) {
            at = (size_t)(found - bytes);
            for (size_t end = at + secret; at < end; at++)
                if (at < shown_length)
                    shown[at] = '*';
        }
    }
    pthread_mutex_unlock(&copies_mutex);
}

void secret_wipe_bytes(void *bytes, size_t length)
{
    sodium_memzero(bytes, length);
}

void token_make(char token[TOKEN_LENGTH + 1])
{
    unsigned char bytes[TOKEN_BYTES];
    randombytes_buf(bytes, sizeof(bytes));
    sodium_bin2hex(token, TOKEN_LENGTH + 1, bytes, sizeof(bytes));
}

uint32_t random_below(uint32_t bound)
{
    return randombytes_uniform(bound);
}
