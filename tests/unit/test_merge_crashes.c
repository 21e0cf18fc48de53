/* Which crashes a quorum reports. A server that only misses the end of a run also counts one. */
#include "admin/read/merge.h"
#include "check.h"
#include "lock/common.h"

/*
 * Returns what a server stores about one run: 'c' its crash, 'r' its report, 'h' its lock, or '-'
 * nothing. A digit is a number of crashes that are too old to be listed. '?' does not answer.
 */
static struct record record_of(char server)
{
    const struct run run = {.fence = 7, .duration_ms = server == 'r' ? 1000 : -1, .host = "web1"};
    struct record record = {.exists = server != '?', .held_fence = server == 'h' ? run.fence : 0};
    if (server == 'c' || server == 'r')
        history_add_run(&record.history, &run);
    if (server == 'c')
        history_add_run(&record.crashes, &run);
    record.crashes_total = server >= '0' && server <= '9' ? server - '0' : server == 'c';
    return record;
}

int main(void)
{
    static const struct {
        const char *servers;
        int counted;
        int listed;
        const char *fact;
    } cases[] = {
        {"ccc", 1, 1, "a crash counts once"},
        {"-cc", 1, 1, "a majority is enough"},
        {"c-?", 1, 1, "a silent server does not hide a crash"},
        {"c--", 0, 0, "a minority is not enough if the others answer"},
        {"cr?", 0, 0, "a run that has reported to another server has not crashed"},
        {"?hc", 0, 0, "nor has a run that still holds the lock there"},
        {"ccrr", 0, 0, "half of the servers do not outweigh a report"},
        {"c22", 2, 1, "servers with incomplete lists do not contradict a crash"},
        {"925", 5, 0, "older crashes count as far as a majority agrees"},
        {"?3?", 3, 0, "the only answer counts"},
        {"???", 0, 0, "there are no crashes without an answer"},
    };
    static struct record records[LOCK_SERVERS_MAX];
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const size_t count = strlen(cases[i].servers);
        struct record sum;
        for (size_t server = 0; server < count; server++)
            records[server] = record_of(cases[i].servers[server]);
        merge_records(&sum, records, count);
        CHECK_INT(sum.crashes_total, cases[i].counted, "%s", cases[i].fact);
        CHECK_INT(sum.crashes.run_count, cases[i].listed, "the list for %s", cases[i].servers);
    }
    return check_done();
}
