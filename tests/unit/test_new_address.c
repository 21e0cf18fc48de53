/*
 * An attempt to connect, during which the server's name changes. Timers simulate sockets, and a
 * lookup runs without a thread. The digit N stands for the address 10.0.0.N.
 */
#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>

#include "check.h"
#include "redis/connection.h"
#include "simulated_time.h"

#define LIMIT_MS (16 * SECOND_MS)
#define NETWORK  0x0a000000

enum dns { ANSWERS, FAILS, HANGS, ROTATES }; /* after the first lookup */

/* The times count from the start of connection_open. */
static const struct scenario {
    const char *name; /* also the name of the host, so that none is in the cache */
    const char *before, *after;
    int64_t change_ms;     /* until then, all packets are dropped */
    int64_t round_trip_ms; /* afterwards */
    int64_t at_most_ms;
    enum dns dns;
    int server; /* the only address that answers; 0: none */
} scenarios[] = {
    {"a new address at once", "1", "2", 10, 1, 2010, ANSWERS, 2},
    {"a new address just after a lookup", "1", "2", 7010, 1, 9010, ANSWERS, 2},
    {"two new addresses, of which one is silent", "1", "23", 3010, 1, 5010, ANSWERS, 3},
    {"a change before the second old address", "12", "3", 7010, 1, 9010, ANSWERS, 3},
    {"a new address that is silent too", "1", "2", 3010, 1, LIMIT_MS, ANSWERS, 0},
    {"a further address", "1", "21", 3010, 1, 3260, ANSWERS, 1},
    {"a connection within a second", "1", "2", 0, 999, 999, ANSWERS, 1},
    {"a slow server, and another address for each lookup", "1", "", 0, 5000, 5000, ROTATES, 1},
    {"a lookup that fails", "1", "", 3010, 1, 3260, FAILS, 1},
    {"a lookup that hangs", "1", "", 3010, 990, 4250, HANGS, 1},
};

static const struct scenario *scenario;
static int64_t began_ms;
static int lookups;

int simulated_socket(int domain, int type, int protocol) __asm__("socket");
int simulated_connect(int fd, const struct sockaddr_in *to, socklen_t length) __asm__("connect");
int simulated_create(pthread_t *thread, const void *attributes, void *(*run)(void *),
                     void *argument) __asm__("pthread_create");
int simulated_detach(pthread_t thread) __asm__("pthread_detach");

static int digit_of(const struct sockaddr_in *address)
{
    return (int)(ntohl(address->sin_addr.s_addr) - NETWORK);
}

int simulated_socket(int domain, int type, int protocol)
{
    (void)domain;
    (void)type;
    (void)protocol;
    int fd = clock_timer_open(CLOCK_NEVER);
    clock_timer_set(fd, CLOCK_NEVER); /* an earlier socket may have had this number */
    return fd;
}

int simulated_connect(int fd, const struct sockaddr_in *to, socklen_t length)
{
    (void)length;
    bool arrives =
        digit_of(to) == scenario->server && simulated_ms >= began_ms + scenario->change_ms;
    if (simulated_expiry_ms(fd) == CLOCK_NEVER)
        clock_timer_set(fd, simulated_ms + (arrives ? scenario->round_trip_ms : HOUR_MS));
    errno = EINPROGRESS;
    return simulated_expiry_ms(fd) <= simulated_ms ? 0 : -1;
}

int simulated_create(pthread_t *thread, const void *attributes, void *(*run)(void *),
                     void *argument)
{
    (void)attributes;
    memset(thread, 0, sizeof(*thread));
    if (++lookups == 1 || scenario->dns != HANGS)
        (void)run(argument);
    return 0;
}

int simulated_detach(pthread_t thread)
{
    (void)thread;
    return 0;
}

static const char *current_addresses(void)
{
    if (lookups == 1)
        return scenario->before;
    if (scenario->dns == ROTATES)
        return lookups % 2 == 0 ? "2" : "3";
    bool has_changed = simulated_ms >= began_ms + scenario->change_ms;
    return has_changed || scenario->dns != ANSWERS ? scenario->after : scenario->before;
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *req,
                struct addrinfo **pai)
{
    (void)name;
    (void)service;
    (void)req;
    const char *digits = current_addresses();
    if (digits[0] == '\0')
        return EAI_AGAIN;
    struct {
        struct addrinfo entry;
        struct sockaddr_in address;
    } *list = calloc(strlen(digits), sizeof(*list));
    if (list == NULL)
        abort();
    for (size_t i = 0; digits[i] != '\0'; i++) {
        list[i].address.sin_family = AF_INET;
        list[i].address.sin_addr.s_addr = htonl(NETWORK + (uint32_t)(digits[i] - '0'));
        list[i].entry.ai_addr = (struct sockaddr *)&list[i].address;
        list[i].entry.ai_addrlen = sizeof(list[i].address);
        list[i].entry.ai_next = digits[i + 1] != '\0' ? &list[i + 1].entry : NULL;
    }
    *pai = &list->entry;
    return 0;
}

void freeaddrinfo(struct addrinfo *ai)
{
    free(ai);
}

/* Otherwise the next call would replace the connection, or begin with a silent address. */
static void check_address_is_kept(const struct connection *connection, const struct url *url)
{
    struct resolve_result found;
    const char *why;
    CHECK_INT(digit_of(&connection->address.to.v4), scenario->server, "%s: the address", url->host);
    if (scenario->dns != ANSWERS)
        return;
    (void)resolve_host(url->host, url->port, &(struct deadline){0, -1}, &found, &why);
    CHECK_INT(digit_of(&found.addresses[0].to.v4), scenario->server, "%s: it comes first",
              url->host);
}

static void test_scenario(void)
{
    char storage[256];
    struct text why = TEXT_OVER(storage);
    struct url url = {.scheme = URL_TCP, .port = 1};
    struct text host = TEXT_OVER(url.host);
    struct connection connection;
    text_add(&host, scenario->name);
    began_ms = simulated_ms;
    lookups = 0;
    for (int fd = 0; fd < SIMULATED_TIMERS; fd++) /* a lookup may get the number of a socket */
        simulated_timers_ms[fd] = 0;
    enum failure failure =
        connection_open(&connection, &url, NULL, &(struct deadline){began_ms + LIMIT_MS, -1}, &why);
    int64_t took_ms = simulated_ms - began_ms;
    CHECK_INT(failure, scenario->server != 0 ? NO_FAILURE : FAILURE_LATE, "%s: the result",
              url.host);
    CHECK(took_ms <= scenario->at_most_ms, "%s: it takes at most %lld ms", url.host,
          (long long)scenario->at_most_ms);
    CHECK(lookups <= 1 + took_ms / SECOND_MS, "%s: at most one lookup a second", url.host);
    if (failure == NO_FAILURE)
        check_address_is_kept(&connection, &url);
    else
        CHECK_INT(took_ms, LIMIT_MS, "%s: the attempt does not end early", url.host);
    connection_close(&connection);
}

int main(void)
{
    for (size_t i = 0; i < sizeof(scenarios) / sizeof(scenarios[0]); i++) {
        scenario = &scenarios[i];
        test_scenario();
    }
    return check_done();
}
