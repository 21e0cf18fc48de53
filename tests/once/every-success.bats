#!/usr/bin/env bats
# --once stores every success. A single run would rarely show a mistake that depends on the fencing token or the time.
#
# no-asan: it repeats two runs of once.bats a hundred times.
# bats file_tags=no-asan

load ../lib/common
load ../lib/one_server

@test "none of 100 jobs with consecutive fencing tokens runs twice" {
    local fence first=$(((EPOCHSECONDS + 3600) * 1000000)) # ahead of the clock, so that the server counts on from it
    for ((fence = first; fence < first + 100; fence++)); do
        rcli hset "lock:{lock:$fence}:state" fence $((fence - 1)) >/dev/null
        lock --once 1h "$fence" -- printenv REDISLOCK_FENCE
        lock -q --once 1h "$fence" -- echo again
    done >"$ROOM/jobs"
    seq "$first" $((first + 99)) | diff - "$ROOM/jobs"
}
