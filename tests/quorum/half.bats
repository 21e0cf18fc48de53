#!/usr/bin/env bats
# Half of an even number of servers is not a majority.

load ../lib/common
load ../lib/servers

@test "--pause and --resume fail on two of four servers" {
    servers_start 2
    urls_of 4
    run -69 --separate-stderr quorum --connect-timeout 2s --pause 1h job
    assert_line_stderr 'only 2 of 4 servers, which is not a majority'
    run -69 --separate-stderr quorum --connect-timeout 2s --resume job
    assert_line_stderr 'only 2 of 4 servers, which is not a majority'
}
