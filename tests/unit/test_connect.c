/* How soon a connection is made if packets are dropped or slow. Timers simulate sockets. */
#include <errno.h>

#include "check.h"
#include "redis/connection.h"
#include "simulated_time.h"

#define LIMIT_MS (32 * SECOND_MS)

/* The times count from the start of connection_open. */
static const struct network {
    const char *name;
    int64_t back_ms;       /* until then, all packets are dropped */
    int64_t round_trip_ms; /* afterwards */
    int sockets;           /* the system refuses any more */
    enum failure result;
    int64_t at_most_ms;
} networks[] = {
    {"a fast network", 0, 1, 1, NO_FAILURE, 1},
    {"an outage of 0.1 s", 100, 1, 999, NO_FAILURE, 400},
    {"an outage of 16 s", 16010, 1, 999, NO_FAILURE, 16310},
    {"an outage of 16 s before a distant server", 16010, 900, 999, NO_FAILURE, 17210},
    {"a round trip of 9 s", 0, 9000, 999, NO_FAILURE, 9000},
    {"an outage without free descriptors", 2000, 1, 1, NO_FAILURE, 3001},
    {"an outage without an end", HOUR_MS, 1, 999, FAILURE_LATE, LIMIT_MS},
};

static const struct network *network;
static int64_t began_ms;
static int sockets;

int simulated_socket(int domain, int type, int protocol) __asm__("socket");
int simulated_connect(int fd, const void *address, socklen_t length) __asm__("connect");

int simulated_socket(int domain, int type, int protocol)
{
    (void)domain;
    (void)type;
    (void)protocol;
    errno = EMFILE;
    if (sockets++ >= network->sockets)
        return -1;
    int64_t sent_ms = simulated_ms;
    for (int64_t delay_ms = SECOND_MS; sent_ms < began_ms + network->back_ms; delay_ms *= 2)
        sent_ms += delay_ms; /* as Linux before 6.5 repeats a SYN */
    return clock_timer_open(sent_ms + network->round_trip_ms);
}

int simulated_connect(int fd, const void *address, socklen_t length)
{
    (void)address;
    (void)length;
    errno = EINPROGRESS;
    return simulated_expiry_ms(fd) <= simulated_ms ? 0 : -1;
}

/* Returns the number of the first 100 descriptors that are open. */
static int count_descriptors(void)
{
    int count = 0;
    for (int fd = 0; fd < 100; fd++)
        count += dup2(fd, fd) == fd;
    return count;
}

int main(void)
{
    const struct url url = {.scheme = URL_TCP, .host = "127.0.0.1", .port = 1};
    for (size_t i = 0; i < sizeof(networks) / sizeof(networks[0]); i++) {
        char storage[256];
        struct text why = TEXT_OVER(storage);
        struct connection connection;
        const int descriptors = count_descriptors();
        network = &networks[i];
        began_ms = simulated_ms;
        sockets = 0;
        const struct deadline deadline = {began_ms + LIMIT_MS, -1};
        CHECK_INT(connection_open(&connection, &url, NULL, &deadline, &why), network->result,
                  "%s: the result", network->name);
        CHECK(simulated_ms - began_ms <= network->at_most_ms, "%s: it takes at most %lld ms",
              network->name, (long long)network->at_most_ms);
        connection_close(&connection);
        CHECK_INT(count_descriptors(), descriptors, "%s: no socket stays open", network->name);
    }
    return check_done();
}
