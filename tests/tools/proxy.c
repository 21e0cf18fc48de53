/*
 * proxy: a connection to a real server that can be delayed, held, dropped or cut.
 *
 * Each connection has two flows, c2s and s2c, with their own rules. Data and the end of a stream are queued in order.
 * After `pass`, a flow therefore delivers everything that it has held back, even if the sender has disconnected.
 */
#include <getopt.h>
#include <poll.h>
#include <sys/time.h>

#include "tool.h"

#define QUEUE_LIMIT (1024 * 1024)
#define READ_SIZE   16384
#define WORDS_MAX   5

static const char help[] =
    "usage: proxy --listen ADDRESS --target ADDRESS --control PATH [--port-file FILE]\n"
    "       proxy --do PATH COMMAND...      send one command to a proxy, print its answer\n"
    "ADDRESS is unix:PATH, tcp (a free port of 127.0.0.1, printed as a line) or tcp:PORT.\n"
    "Commands; [WAY] is c2s, s2c or nothing for both. They change open connections and later "
    "ones;\n"
    "with `next` in front only the next one to be accepted.\n"
    "  pass [WAY]           normal operation; without WAY it also ends refuse and next\n"
    "  delay MS [WAY]       bytes arrive MS later\n"
    "  drop [WAY]           data is dropped; the end of the stream is forwarded\n"
    "  hold [WAY]           data and the end of the stream are kept until `pass`\n"
    "  blackhole [WAY]      data is dropped, and the end is kept, as by a broken network\n"
    "  cut-after N [WAY]    each connection is closed once N more bytes have passed; with 0 when\n"
    "                       the next byte would have\n"
    "  cut                  close all open connections\n"
    "  refuse, accept       stop listening, and listen again\n"
    "  forbid WORD          close each connection whose client sends WORD, until `pass`\n"
    "  ignore WORD          drop each piece of data in which a client sends WORD, until `pass`\n"
    "  stats                `ok connections N open N c2s BYTES s2c BYTES trips N`; a trip\n"
    "                       is a request that follows a reply\n";

enum way { C2S, S2C };
enum mode { MODE_PASS, MODE_DROP, MODE_HOLD, MODE_BLACKHOLE };

struct rule {
    enum mode mode;
    int64_t delay_ms;
    int64_t budget; /* bytes until the cut; -1: no cut */
};

struct chunk {
    struct chunk *next;
    int64_t due_ms;
    size_t length;
    size_t sent;
    char bytes[];
};

struct flow {
    struct rule rule;
    struct chunk *first, *last;
    size_t queued;
    bool ended;   /* the sender has closed the connection */
    bool closed;  /* the receiver's side is closed, too */
    bool blocked; /* the receiver's buffer is full */
};

struct link {
    struct link *next;
    int fd[2]; /* fd[C2S] is the client, fd[S2C] the server; a flow reads from its own one */
    struct flow flow[2];
    enum way last;
    bool cut;
};

struct proxy {
    struct address listen_at, target;
    int listener; /* -1: refusing */
    int control;
    struct link *links;
    struct rule rules[2], next_rules[2];
    bool next_set;
    char forbidden[32]; /* see `forbid`; "": nothing */
    bool ignores;       /* see `ignore` */
    uint64_t connections, bytes[2], trips;
};

static const struct rule rule_pass = {MODE_PASS, 0, -1};

/* --- Flows --- */

static void flow_drop_first(struct flow *flow)
{
    struct chunk *chunk = flow->first;
    flow->first = chunk->next;
    if (flow->first == NULL)
        flow->last = NULL;
    flow->queued -= chunk->length;
    free(chunk);
}

static void flow_read(struct flow *flow, int from)
{
    char bytes[READ_SIZE];
    ssize_t got = recv(from, bytes, sizeof(bytes), MSG_DONTWAIT);
    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (got <= 0) {
        flow->ended = true;
        return;
    }
    struct chunk *chunk = malloc(sizeof(*chunk) + (size_t)got);
    if (chunk == NULL)
        fail("memory");
    *chunk = (struct chunk){.due_ms = boottime_ms() + flow->rule.delay_ms, .length = (size_t)got};
    memcpy(chunk->bytes, bytes, (size_t)got);
    if (flow->last != NULL)
        flow->last->next = chunk;
    else
        flow->first = chunk;
    flow->last = chunk;
    flow->queued += chunk->length;
}

/* Sends the first chunk, up to the budget. Returns false if nothing more can be sent now. */
static bool flow_send(struct proxy *proxy, struct link *link, enum way way)
{
    struct flow *flow = &link->flow[way];
    struct chunk *chunk = flow->first;
    size_t length = chunk->length - chunk->sent;
    if (way == C2S && proxy->forbidden[0] != '\0' &&
        memmem(chunk->bytes, chunk->length, proxy->forbidden, strlen(proxy->forbidden)) != NULL) {
        flow_drop_first(flow);
        link->cut = !proxy->ignores;
        return !link->cut;
    }
    if (flow->rule.budget >= 0 && (uint64_t)flow->rule.budget < length)
        length = (size_t)flow->rule.budget;
    ssize_t sent = 0;
    if (length > 0)
        sent =
            send(link->fd[!way], chunk->bytes + chunk->sent, length, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0) {
        flow->blocked = errno == EAGAIN || errno == EINTR;
        flow->closed = !flow->blocked;
        return flow->closed;
    }
    if (way == C2S && link->last == S2C && sent > 0)
        proxy->trips++;
    link->last = way;
    proxy->bytes[way] += (uint64_t)sent;
    chunk->sent += (size_t)sent;
    if (chunk->sent == chunk->length)
        flow_drop_first(flow);
    if (flow->rule.budget < 0)
        return true;
    flow->rule.budget -= sent;
    link->cut = flow->rule.budget == 0;
    return !link->cut;
}

/* Sends all chunks that are due, and then the end of the stream. */
static void flow_deliver(struct proxy *proxy, struct link *link, enum way way)
{
    struct flow *flow = &link->flow[way];
    enum mode mode = flow->rule.mode;
    int64_t now = boottime_ms();
    flow->blocked = false;
    while (flow->first != NULL && mode != MODE_HOLD && flow->first->due_ms <= now) {
        if (flow->closed || mode == MODE_DROP || mode == MODE_BLACKHOLE)
            flow_drop_first(flow);
        else if (!flow_send(proxy, link, way))
            return;
    }
    if (flow->first == NULL && flow->ended && !flow->closed &&
        (mode == MODE_PASS || mode == MODE_DROP)) {
        shutdown(link->fd[!way], SHUT_WR);
        flow->closed = true;
    }
}

/* --- Connections --- */

/* Reads the remaining data first, because close() would otherwise reset the connection. */
static void close_gently(int fd)
{
    char bytes[READ_SIZE];
    shutdown(fd, SHUT_WR);
    while (recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT) > 0)
        ;
    close(fd);
}

static void link_free(struct link *link)
{
    for (int way = C2S; way <= S2C; way++)
        while (link->flow[way].first != NULL)
            flow_drop_first(&link->flow[way]);
    close_gently(link->fd[S2C]);
    close_gently(link->fd[C2S]);
    free(link);
}

static void links_sweep(struct proxy *proxy)
{
    for (struct link **at = &proxy->links; *at != NULL;) {
        struct link *link = *at;
        if (link->cut || (link->flow[C2S].closed && link->flow[S2C].closed &&
                          link->flow[C2S].ended && link->flow[S2C].ended)) {
            *at = link->next;
            link_free(link);
        } else {
            at = &link->next;
        }
    }
}

/* If the server cannot be reached, the client's connection is closed. */
static void link_accept(struct proxy *proxy)
{
    int client = accept4(proxy->listener, NULL, NULL, SOCK_CLOEXEC);
    if (client < 0)
        return;
    int server = socket(proxy->target.name.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (server < 0 || connect(server, &proxy->target.name.any, proxy->target.size) != 0) {
        if (server >= 0)
            close(server);
        close_gently(client);
        return;
    }
    struct link *link = calloc(1, sizeof(*link));
    if (link == NULL)
        fail("memory");
    const struct rule *rules = proxy->next_set ? proxy->next_rules : proxy->rules;
    *link = (struct link){.next = proxy->links, .fd = {client, server}, .last = S2C};
    link->flow[C2S].rule = rules[C2S];
    link->flow[S2C].rule = rules[S2C];
    proxy->next_set = false;
    proxy->links = link;
    proxy->connections++;
}

/* --- Commands --- */

static void rule_apply(struct rule *rule, const char *verb, int64_t number)
{
    if (strcmp(verb, "pass") == 0)
        *rule = rule_pass;
    else if (strcmp(verb, "delay") == 0)
        rule->delay_ms = number;
    else if (strcmp(verb, "drop") == 0)
        rule->mode = MODE_DROP;
    else if (strcmp(verb, "hold") == 0)
        rule->mode = MODE_HOLD;
    else if (strcmp(verb, "blackhole") == 0)
        rule->mode = MODE_BLACKHOLE;
    else
        rule->budget = number;
}

static bool one_of(const char *word, const char *const *list)
{
    for (; *list != NULL; list++)
        if (strcmp(word, *list) == 0)
            return true;
    return false;
}

/* Sets a rule such as pass, delay or drop from the words in `word`. Returns NULL or an error message. */
static const char *command_rule(struct proxy *proxy, char **word, bool next)
{
    static const char *const plain[] = {"pass", "drop", "hold", "blackhole", NULL};
    static const char *const counted[] = {"delay", "cut-after", NULL};
    const char *verb = *word ? *word++ : "";
    int64_t number = 0;
    if (one_of(verb, counted)) {
        char *end = NULL;
        number = *word ? strtoll(*word++, &end, 10) : -1;
        if (number < 0 || *end != '\0')
            return "a number is missing";
    } else if (!one_of(verb, plain)) {
        return "no such command";
    }
    bool up = *word == NULL || strcmp(*word, "c2s") == 0;
    bool down = *word == NULL || strcmp(*word, "s2c") == 0;
    if ((!up && !down) || (*word != NULL && word[1] != NULL))
        return "the way is c2s, s2c or nothing";
    if (next && !proxy->next_set)
        memcpy(proxy->next_rules, proxy->rules, sizeof(proxy->rules));
    proxy->next_set = next || (proxy->next_set && !(up && down && strcmp(verb, "pass") == 0));
    for (int way = C2S; way <= S2C; way++) {
        if (way == C2S ? !up : !down)
            continue;
        rule_apply(next ? &proxy->next_rules[way] : &proxy->rules[way], verb, number);
        for (struct link *link = next ? NULL : proxy->links; link != NULL; link = link->next)
            rule_apply(&link->flow[way].rule, verb, number);
    }
    return NULL;
}

static const char *command_listen(struct proxy *proxy, bool wanted)
{
    if (!wanted && proxy->listener >= 0) {
        close(proxy->listener);
        proxy->listener = -1;
    } else if (wanted && proxy->listener < 0) {
        proxy->listener = address_listen(&proxy->listen_at);
    }
    return wanted && proxy->listener < 0 ? "cannot listen again" : NULL;
}

static void links_cut(struct proxy *proxy)
{
    for (struct link *link = proxy->links; link != NULL; link = link->next)
        link->cut = true;
}

static const char *command_run(struct proxy *proxy, char **word)
{
    const char *verb = word[0] ? word[0] : "";
    bool alone = word[0] != NULL && word[1] == NULL;
    if (alone && (strcmp(verb, "refuse") == 0 || strcmp(verb, "accept") == 0))
        return command_listen(proxy, verb[0] == 'a');
    if (alone && strcmp(verb, "cut") == 0) {
        links_cut(proxy);
        return NULL;
    }
    if (word[0] != NULL && word[1] != NULL &&
        (strcmp(verb, "forbid") == 0 || strcmp(verb, "ignore") == 0)) {
        proxy->ignores = strcmp(verb, "ignore") == 0;
        snprintf(proxy->forbidden, sizeof(proxy->forbidden), "%s", word[1]);
        return NULL;
    }
    if (!alone && strcmp(verb, "next") == 0)
        return command_rule(proxy, word + 1, true);
    const char *wrong = command_rule(proxy, word, false);
    if (wrong != NULL || !alone || strcmp(verb, "pass") != 0)
        return wrong;
    proxy->forbidden[0] = '\0';
    return command_listen(proxy, true);
}

static void answer_stats(const struct proxy *proxy, char *answer, size_t size)
{
    unsigned int open = 0;
    for (const struct link *link = proxy->links; link != NULL; link = link->next)
        open++;
    snprintf(answer, size, "ok connections %ju open %u c2s %ju s2c %ju trips %ju\n",
             (uintmax_t)proxy->connections, open, (uintmax_t)proxy->bytes[C2S],
             (uintmax_t)proxy->bytes[S2C], (uintmax_t)proxy->trips);
}

/* Reads one command from a control connection, and replies after it has taken effect. */
static void control_serve(struct proxy *proxy)
{
    struct timeval patience = {2, 0};
    char line[256], answer[256], *rest = NULL, *word[WORDS_MAX + 1] = {NULL};
    int fd = accept4(proxy->control, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0)
        return;
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    ssize_t got = recv(fd, line, sizeof(line) - 1, 0); /* --do sends the line in one piece */
    line[got > 0 ? got : 0] = '\0';
    for (int i = 0; i < WORDS_MAX; i++)
        word[i] = strtok_r(i == 0 ? line : NULL, " \n", &rest);
    if (word[0] != NULL && strcmp(word[0], "stats") == 0) {
        answer_stats(proxy, answer, sizeof(answer));
    } else {
        const char *wrong = word[0] ? command_run(proxy, word) : "no command";
        links_sweep(proxy);
        snprintf(answer, sizeof(answer), wrong ? "error: %s\n" : "ok\n", wrong);
    }
    send(fd, answer, strlen(answer), MSG_NOSIGNAL);
    close(fd);
}

static int control_send(const char *path, char **words)
{
    char line[256] = "", where[256], answer[256];
    snprintf(where, sizeof(where), "unix:%s", path);
    struct address address = address_of(where);
    for (; *words != NULL; words++) {
        size_t length = strlen(line);
        snprintf(line + length, sizeof(line) - length, "%s%s", *words, words[1] ? " " : "\n");
    }
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    if (fd < 0 || connect(fd, &address.name.any, address.size) != 0)
        fail("%s: %s", path, strerror(errno));
    send(fd, line, strlen(line), MSG_NOSIGNAL);
    ssize_t got = recv(fd, answer, sizeof(answer) - 1, 0);
    answer[got > 0 ? got : 0] = '\0';
    fputs(answer, stdout);
    return strncmp(answer, "ok", 2) == 0 ? 0 : 1;
}

/* --- The main loop --- */

static short wanted_events(const struct link *link, enum way side)
{
    const struct flow *from = &link->flow[side], *to = &link->flow[!side];
    return (short)((!from->ended && from->queued < QUEUE_LIMIT ? POLLIN : 0) |
                   (to->blocked ? POLLOUT : 0));
}

/* Returns the time until the next delayed chunk is due in ms, or -1. */
static int time_to_next(const struct proxy *proxy)
{
    int64_t next = INT64_MAX, now = boottime_ms();
    for (const struct link *link = proxy->links; link != NULL; link = link->next)
        for (int way = C2S; way <= S2C; way++) {
            const struct flow *flow = &link->flow[way];
            if (flow->first != NULL && flow->rule.mode != MODE_HOLD && !flow->blocked &&
                flow->first->due_ms < next)
                next = flow->first->due_ms;
        }
    return next == INT64_MAX ? -1 : next <= now ? 0 : (int)(next - now);
}

/* One descriptor for each side of each connection; -1 if there is nothing to wait for, to avoid a busy loop. */
static struct pollfd *poll_set(const struct proxy *proxy, nfds_t *count)
{
    nfds_t n = 2;
    for (const struct link *link = proxy->links; link != NULL; link = link->next)
        n += 2;
    struct pollfd *set = calloc(n, sizeof(*set));
    if (set == NULL)
        fail("memory");
    set[0] = (struct pollfd){proxy->control, POLLIN, 0};
    set[1] = (struct pollfd){proxy->listener, POLLIN, 0};
    *count = 2;
    for (const struct link *link = proxy->links; link != NULL; link = link->next)
        for (int side = C2S; side <= S2C; side++) {
            short events = wanted_events(link, (enum way)side);
            set[(*count)++] = (struct pollfd){events ? link->fd[side] : -1, events, 0};
        }
    return set;
}

static void proxy_turn(struct proxy *proxy)
{
    nfds_t count, at = 2;
    struct pollfd *set = poll_set(proxy, &count);
    if (poll(set, count, time_to_next(proxy)) < 0 && errno != EINTR)
        fail("poll: %s", strerror(errno));
    for (struct link *link = proxy->links; link != NULL; link = link->next) {
        for (int side = C2S; side <= S2C; side++)
            if (set[at++].revents & ~POLLOUT)
                flow_read(&link->flow[side], link->fd[side]);
        for (int way = C2S; way <= S2C && !link->cut; way++)
            flow_deliver(proxy, link, (enum way)way);
    }
    links_sweep(proxy);
    if (set[0].revents)
        control_serve(proxy);
    else if (set[1].revents)
        link_accept(proxy);
    free(set);
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"listen", 1, NULL, 'l'},  {"target", 1, NULL, 't'},
                                            {"control", 1, NULL, 'c'}, {"port-file", 1, NULL, 'p'},
                                            {"do", 1, NULL, 'd'},      {"help", 0, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    struct proxy proxy = {.listener = -1};
    const char *control = NULL, *port_file = NULL;
    for (int option; (option = getopt_long(argc, argv, "+", options, NULL)) != -1;)
        switch (option) {
        case 'l':
            proxy.listen_at = address_of(optarg);
            break;
        case 't':
            proxy.target = address_of(optarg);
            break;
        case 'c':
            control = optarg;
            break;
        case 'p':
            port_file = optarg;
            break;
        case 'd':
            return control_send(optarg, argv + optind);
        case 'h':
            fputs(help, stdout);
            return 0;
        default:
            fail("see --help");
        }
    if (control == NULL || proxy.listen_at.size == 0 || proxy.target.size == 0 || optind < argc)
        fail("--listen, --target and --control are needed; see --help");
    char where[256];
    snprintf(where, sizeof(where), "unix:%s", control);
    struct address control_at = address_of(where);
    proxy.control = address_listen(&control_at);
    proxy.listener = address_listen(&proxy.listen_at);
    if (proxy.control < 0 || proxy.listener < 0)
        fail("listen: %s", strerror(errno));
    proxy.rules[C2S] = proxy.rules[S2C] = rule_pass;
    address_announce(&proxy.listen_at, port_file);
    alarm(TOOL_LIFE_SECONDS);
    for (;;)
        proxy_turn(&proxy);
}
