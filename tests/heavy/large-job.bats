#!/usr/bin/env bats
# redislock is killed while its command has 1 GB of memory. Linux needs longer to free it than the watchdog process searches.

load ../lib/common
load ../lib/one_server
load ../lib/job
load ../lib/workers

setup() {
    one_server_setup
    workers_setup
    need python3
    cat >large.py <<'PY'
import contextlib, mmap, subprocess, sys
memory = mmap.mmap(-1, 1 << 30, mmap.MAP_PRIVATE)
with contextlib.suppress(OSError):
    memory.madvise(mmap.MADV_NOHUGEPAGE)  # large pages would be free at once
for at in range(0, len(memory), mmap.PAGESIZE):
    memory[at] = 1
subprocess.run(sys.argv[1:])
PY
}

step_ends() { # ARGUMENT...
    spawn job lock "$@"
    wait_for_line step '^ready' 60000
    kill_redislock "$job"
    assert_no_process "$(pid_of step)"
}

@test "if redislock is killed, a large command's child with its own process group ends" {
    step_ends k -- python3 large.py timeout 99 ./worker step
}

@test "if redislock is killed, the child of a large command in the foreground ends" {
    step_ends --foreground k -- python3 large.py ./worker step
}
