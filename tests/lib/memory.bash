# A control group with little memory, for the kernel's OOM killer. Loaded after common.bash:  load ../lib/memory

# memory_start KB: creates a group that may use KB of memory and no swap, and sets MEMORY to its directory. Skips
# the test if this is impossible. memory_end removes the group; its processes must have ended.
memory_start() {
    local mount limit
    # cgroup v1, or v2 if it has the memory controller
    while read -r mount; do
        MEMORY=$mount/redislock-$BASHPID
        mkdir "$MEMORY" 2>/dev/null || { MEMORY= && continue; }
        for limit in limit_in_bytes memsw.limit_in_bytes max; do
            # A subshell gets no SIGCHLD. With a pending signal, cgroup v1 refuses the limit.
            [[ ! -e $MEMORY/memory.$limit ]] || (printf '%dK' "$1" >"$MEMORY/memory.$limit")
        done
        [[ ! -e $MEMORY/memory.swap.max ]] || printf 0 >"$MEMORY/memory.swap.max"
        [[ ! -e $MEMORY/memory.oom_control && ! -e $MEMORY/memory.max ]] || return 0
        memory_end
    done < <(awk '$3 == "cgroup" && $4 ~ /(^|,)memory(,|$)/ || $3 == "cgroup2" { print $2 }' /proc/self/mounts)
    skip 'optional: no memory control group can be made here'
}

memory_end() {
    [[ -z ${MEMORY-} ]] || wait_until 5000 rmdir "$MEMORY"
    MEMORY=
}

# memory_kills: prints how many processes the kernel has killed in the group.
memory_kills() {
    cat "$MEMORY"/memory.{oom_control,events} 2>/dev/null | sed -n 's/^oom_kill //p'
}

# memory_kill PID: fills the group of 16 MB with eight other processes, so that the kernel kills PID.
memory_kill() {
    local i
    printf 1000 >"/proc/$1/oom_score_adj"
    printf '%d' "$1" >"$MEMORY/cgroup.procs"
    assert_equal "$(memory_kills)" 0
    for i in {1..8}; do
        # each dd keeps 3 MB, because nobody reads from the pipe
        spawn "hog_$i" sh -c 'echo "$$" >"$0/cgroup.procs"; dd if=/dev/zero bs=3M count=1 | sleep 60' "$MEMORY"
    done
    wait_until 10000 process_gone "$1"
    (($(memory_kills) > 0)) || fail 'the kernel has not killed it'
}
