/*
 * Looks up host names and caches their addresses. getaddrinfo(3) has no deadline, so it runs in a
 * thread of its own, which uses nothing but its struct lookup. The last owner frees it.
 */
#include "redis/resolve.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/thread.h"

#if defined(REDISLOCK_TLS_BUILTIN) && defined(__GLIBC__)
#include <nss.h>

/*
 * The modules in the host's nsswitch.conf can crash the static program. It uses only these two,
 * which glibc contains since 2.34.
 */
__attribute__((constructor)) static void use_builtin_name_services(void)
{
    (void)__nss_configure_lookup("hosts", "files dns");
}
#endif

/* The shortest time between two lookups of a name whose addresses are known. */
#define REFRESH_MS 1000
#define HOSTS_MAX  64

struct lookup {
    atomic_int owners; /* the thread, the host, and the callers that wait for the result */
    pid_t process;     /* the process that has the thread */
    int done_fd;       /* eventfd, readable when error and result are set */
    atomic_int error;  /* set after result */
    struct addrinfo *result;
    char name[]; /* NUL-terminated */
};

/* What is known about a host and port. */
struct host {
    struct host *next;
    struct lookup *lookup; /* the lookup that is in progress; NULL: none */
    int64_t looked_up_ms;  /* when the last lookup was started */
    int64_t refresh_ms;    /* when the next one is due, counted from then */
    struct resolve_result known;
    uint16_t port;
    char name[];
};

static pthread_mutex_t hosts_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct host *hosts; /* the one that was used last comes first */

static void lookup_drop(struct lookup *lookup)
{
    if (atomic_fetch_sub(&lookup->owners, 1) > 1)
        return;
    if (lookup->result != NULL)
        freeaddrinfo(lookup->result);
    close(lookup->done_fd);
    free(lookup);
}

static void *lookup_run(void *argument)
{
    struct lookup *lookup = argument;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    int error = getaddrinfo(lookup->name, NULL, &hints, &list);
    lookup->result = error == 0 ? list : NULL;
    atomic_store(&lookup->error, error);
    eventfd_write(lookup->done_fd, 1);
    lookup_drop(lookup);
    return NULL;
}

static struct lookup *lookup_start(const char *name)
{
    size_t size = strlen(name) + 1;
    struct lookup *lookup = calloc(1, sizeof(*lookup) + size);
    if (lookup == NULL)
        return NULL;
    memcpy(lookup->name, name, size);
    lookup->process = getpid();
    atomic_init(&lookup->owners, 2);
    atomic_init(&lookup->error, EAI_AGAIN);
    lookup->done_fd = eventfd(0, EFD_CLOEXEC);
    pthread_t thread;
    if (lookup->done_fd < 0 || thread_start(&thread, lookup_run, lookup) != 0) {
        if (lookup->done_fd >= 0)
            close(lookup->done_fd);
        free(lookup);
        return NULL;
    }
    pthread_detach(thread);
    return lookup;
}

static void add_address(struct resolve_result *result, const struct sockaddr *address,
                        socklen_t length, uint16_t port)
{
    if (result->count == RESOLVE_ADDRESSES_MAX || length > sizeof(result->addresses[0].to))
        return;
    struct resolve_address *slot = &result->addresses[result->count];
    memset(slot, 0, sizeof(*slot));
    memcpy(&slot->to, address, length);
    slot->length = length;
    if (address->sa_family == AF_INET)
        slot->to.v4.sin_port = htons(port);
    else if (address->sa_family == AF_INET6)
        slot->to.v6.sin6_port = htons(port);
    else
        return;
    result->count++;
}

static void add_list(struct resolve_result *result, const struct addrinfo *list, uint16_t port)
{
    for (; list != NULL; list = list->ai_next)
        add_address(result, list->ai_addr, list->ai_addrlen, port);
}

static bool resolve_literal(const char *host, uint16_t port, struct resolve_result *result)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET};
    if (inet_pton(AF_INET, host, &v4.sin_addr) == 1) {
        add_address(result, (const struct sockaddr *)&v4, sizeof(v4), port);
        return true;
    }
    if (strchr(host, ':') == NULL)
        return false;
    struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    if (getaddrinfo(host, NULL, &hints, &list) == 0) { /* numeric: no look-up; knows zones */
        add_list(result, list, port);
        freeaddrinfo(list);
    }
    return true;
}

static void host_free(struct host *host)
{
    if (host->lookup != NULL)
        lookup_drop(host->lookup);
    free(host);
}

/* Returns the entry of a name, which becomes the first of the list. NULL: there is none. */
static struct host *host_move_to_front(const char *name, uint16_t port)
{
    for (struct host **at = &hosts; *at != NULL; at = &(*at)->next) {
        struct host *host = *at;
        if (host->port != port || strcmp(host->name, name) != 0)
            continue;
        *at = host->next;
        host->next = hosts;
        hosts = host;
        return host;
    }
    return NULL;
}

/* A hostile cluster can name any number of hosts, so the oldest entries are removed. */
static void hosts_trim(void)
{
    struct host **at = &hosts;
    for (int i = 0; i < HOSTS_MAX && *at != NULL; i++)
        at = &(*at)->next;
    while (*at != NULL) {
        struct host *oldest = *at;
        *at = oldest->next;
        host_free(oldest);
    }
}

static struct host *host_add(const char *name, uint16_t port)
{
    size_t size = strlen(name) + 1;
    struct host *host = calloc(1, sizeof(*host) + size);
    if (host == NULL)
        return NULL;
    memcpy(host->name, name, size);
    host->port = port;
    host->next = hosts;
    hosts = host;
    hosts_trim();
    return host;
}

bool resolve_same_address(const struct resolve_address *a, const struct resolve_address *b)
{
    return a->length == b->length && memcmp(&a->to, &b->to, a->length) == 0;
}

static void put_first(struct resolve_result *known, const struct resolve_address *address)
{
    for (int i = 1; i < known->count; i++) {
        if (!resolve_same_address(&known->addresses[i], address))
            continue;
        const struct resolve_address first = known->addresses[i];
        memmove(&known->addresses[1], &known->addresses[0], (size_t)i * sizeof(first));
        known->addresses[0] = first;
        return;
    }
}

/* Replaces the known addresses with the result of a lookup that has ended, unless it has failed. */
static void take_result(const struct lookup *lookup, uint16_t port, struct resolve_result *known)
{
    struct resolve_result found = {.count = 0};
    if (atomic_load(&lookup->error) != 0) /* read it first; see struct lookup */
        return;
    add_list(&found, lookup->result, port);
    if (known->count > 0)
        put_first(&found, &known->addresses[0]);
    if (found.count > 0)
        *known = found;
}

static void host_update(struct host *host)
{
    struct lookup *lookup = host->lookup;
    if (lookup == NULL)
        return;
    if (lookup->process != getpid()) { /* after a fork(), the thread exists only in the parent */
        atomic_store(&lookup->owners, 1);
    } else if (deadline_wait(lookup->done_fd, POLLIN, &(struct deadline){0, -1}) != NO_FAILURE) {
        return;
    } else {
        take_result(lookup, host->port, &host->known);
    }
    lookup_drop(lookup);
    host->lookup = NULL;
}

/*
 * Copies the known addresses to `result` and starts a lookup if one is due. Returns the lookup that
 * is in progress, or NULL. NULL with an empty result: no memory or no thread.
 */
static struct lookup *host_look_up(const char *name, uint16_t port, struct resolve_result *result)
{
    struct lookup *lookup = NULL;
    pthread_mutex_lock(&hosts_mutex);
    struct host *host = host_move_to_front(name, port);
    if (host == NULL)
        host = host_add(name, port);
    if (host != NULL) {
        host_update(host);
        int64_t now = clock_boot_ms();
        bool due = host->known.count == 0 || now - host->looked_up_ms >= host->refresh_ms;
        if (host->lookup == NULL && due) {
            host->lookup = lookup_start(name);
            host->looked_up_ms = now;
            host->refresh_ms = REFRESH_MS;
        }
        *result = host->known;
        if (host->lookup != NULL) {
            lookup = host->lookup;
            atomic_fetch_add(&lookup->owners, 1);
        }
    }
    pthread_mutex_unlock(&hosts_mutex);
    return lookup;
}

void resolve_prefer(const char *host, uint16_t port, const struct resolve_address *address)
{
    pthread_mutex_lock(&hosts_mutex);
    struct host *entry = host_move_to_front(host, port);
    if (entry != NULL) {
        host_update(entry);
        put_first(&entry->known, address);
    }
    pthread_mutex_unlock(&hosts_mutex);
}

void resolve_rotate(const char *host, uint16_t port)
{
    pthread_mutex_lock(&hosts_mutex);
    struct host *entry = host_move_to_front(host, port);
    if (entry != NULL) {
        host_update(entry);
        entry->refresh_ms = RESOLVE_FAILED_REFRESH_MS;
    }
    if (entry != NULL && entry->known.count > 1) {
        struct resolve_result *known = &entry->known;
        const struct resolve_address first = known->addresses[0];
        memmove(&known->addresses[0], &known->addresses[1],
                (size_t)(known->count - 1) * sizeof(first));
        known->addresses[known->count - 1] = first;
    }
    pthread_mutex_unlock(&hosts_mutex);
}

enum failure resolve_host(const char *host, uint16_t port, const struct deadline *deadline,
                          struct resolve_result *result, const char **why)
{
    result->count = 0;
    *why = "is not an address";
    if (resolve_literal(host, port, result))
        return result->count > 0 ? NO_FAILURE : FAILURE_NO_ADDRESS;

    struct lookup *lookup = host_look_up(host, port, result);
    struct deadline own = *deadline;
    if (lookup == NULL) {
        *why = "cannot start a thread for the resolver";
        return result->count > 0 ? NO_FAILURE : FAILURE_OS;
    }
    /* The name may lead to another server now. If there is no answer soon, the known addresses are
       used. */
    if (result->count > 0) {
        int64_t now = clock_boot_ms();
        own = deadline_sooner(own, now + clock_min((deadline->at_ms - now) / 4, REFRESH_MS));
    }
    enum failure waited = deadline_wait(lookup->done_fd, POLLIN, &own);
    if (waited == FAILURE_LATE)
        *why = "looking up the host's name took too long";
    if (waited == NO_FAILURE) {
        take_result(lookup, port, result);
        if (atomic_load(&lookup->error) != 0)
            *why = gai_strerror(atomic_load(&lookup->error));
    }
    lookup_drop(lookup);
    if (waited != FAILURE_INTERRUPTED && result->count > 0)
        return NO_FAILURE;
    return waited == NO_FAILURE ? FAILURE_NO_ADDRESS : waited;
}
