#!/usr/bin/env bats
# The job ends while the renewal thread waits for a slow server.

load ../lib/common
load ../lib/locks
load ../lib/trouble

# timing: the four round trips of the subscription must take more than 0.5 s and less than 2 s.
# bats test_tags=timing
@test "a job that ends while its holder subscribes is released on the same connection" {
    redis_start
    lock warm -- true # loads the scripts
    proxy_start
    proxy_do delay 300 s2c
    URL=$PROXY_URL hold_with_events holder job
    wait_until 10000 renewed holder 1
    let_go_quiet holder
    assert_no_key lock:job
    assert_equal "$(proxy_stat connections)" 1
}
