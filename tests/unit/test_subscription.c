/* A holder listens only if the server allows both UNSUBSCRIBE and SUBSCRIBE. */
#include <sys/socket.h>
#include <unistd.h>

#include "check.h"
#include "redis/subscription.h"

#define UNSUBSCRIBED "*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:0\r\n"
#define SUBSCRIBED   "*3\r\n$9\r\nsubscribe\r\n$7\r\nholders\r\n:1\r\n"
/* from Valkey 8.0.1 */
#define NOSUB  "-NOSUB 'unsubscribe' command executed not in subscribed mode\r\n"
#define NOPERM "-NOPERM User job has no permissions to run the 'unsubscribe' command\r\n"

enum outcome { LISTENS, REFUSED, NO_CONNECTION };

static enum outcome outcome_of(const char *replies)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
        return NO_CONNECTION;
    struct subscription subscription = {0};
    struct primary primary = {.connections = 1};
    struct client *client = &primary.client;
    client_init(client, "server", &(struct client_login){0});
    client->link.connection.fd = ends[0];
    client->link.reader = reply_reader_open();

    const struct deadline deadline = {clock_boot_ms() + 10000, -1};
    enum outcome outcome = NO_CONNECTION;
    if (write(ends[1], replies, strlen(replies)) > 0 &&
        subscription_try(&subscription, &primary, "holders", &deadline))
        outcome = client->link.channel != NULL ? LISTENS : REFUSED;
    client_close(client);
    close(ends[1]);
    return outcome;
}

int main(void)
{
    CHECK_INT(outcome_of(UNSUBSCRIBED SUBSCRIBED), LISTENS, "a holder listens after both replies");
    CHECK_INT(outcome_of(NOSUB SUBSCRIBED), LISTENS, "it listens after NOSUB for UNSUBSCRIBE");
    CHECK_INT(outcome_of(NOPERM SUBSCRIBED), REFUSED, "another error for UNSUBSCRIBE is a refusal");
    CHECK_INT(outcome_of(":0\r\n" SUBSCRIBED), REFUSED, "a reply without a text is a refusal");
    CHECK_INT(outcome_of(UNSUBSCRIBED NOSUB), REFUSED, "NOSUB for SUBSCRIBE is a refusal");
    return check_done();
}
