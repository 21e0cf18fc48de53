/* After how many seconds the kernel probes the idle connection of a waiter or a holder. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "check.h"
#include "redis/connection.h"

static int option(const struct connection *connection, int level, int name)
{
    int value = -1;
    socklen_t length = sizeof(value);
    return getsockopt(connection->fd, level, name, &value, &length) == 0 ? value : -1;
}

static void check_holder(bool has_waited, const char *who)
{
    struct connection connection = {.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    if (has_waited)
        connection_keep_alive(&connection, PROBES_OF_WAITER);
    connection_keep_alive(&connection, PROBES_OF_HOLDER);
    CHECK_INT(option(&connection, SOL_SOCKET, SO_KEEPALIVE), 1, "%s sends probes", who);
    CHECK_INT(option(&connection, IPPROTO_TCP, TCP_KEEPIDLE), 5, "the first one after 5 s");
    CHECK_INT(option(&connection, IPPROTO_TCP, TCP_KEEPINTVL), 5, "and then every 5 s");
    connection_close(&connection);
}

int main(void)
{
    check_holder(false, "a holder");
    check_holder(true, "a holder that has waited for the lock");
    return check_done();
}
