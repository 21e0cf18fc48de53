#!/usr/bin/env bats
# The commands in docs/once.md that compute the day or month of a job that starts late. libfaketime sets the clock of date(1).

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/page

setup() {
    one_server_setup
    need faketime
    home_make
    at_home
    export PAGE=docs/once.md TZ='CET-1CEST,M3.5.0,M10.5.0/3' # Berlin
    DAY=$(inline_example "date -d '12")
    MONTH=$(inline_example "date -d '15")
}

# after_takeover COMMAND: a job fails on its first host on 31 May at 23:30. The second host takes over at 0:10, and writes the
# output of COMMAND to the file `closed`.
after_takeover() {
    local line=(redislock --once 20s -w 1m job -- sh script) # a failed run keeps the lock for a tenth of --once
    rcli flushall
    rm -rf first fail closed
    cat >script <<END
if mkdir first 2>/dev/null; then
    until [ -e fail ]; do sleep 0.05; done
    exit 3
fi
faketime -f "\$(cat now)" $1 >closed
END
    echo '2027-05-31 23:30:00' >now
    spawn first "${line[@]}"
    wait_until 10000 test -d first
    spawn second "${line[@]}"
    wait_until 10000 queue_length_is job 1
    echo '2027-06-01 00:10:00' >now
    : >fail
    reap first
    assert_status 3
    reap_quiet second 20000
}

# output_at TIME COMMAND: prints the output of COMMAND at this time.
output_at() {
    faketime -f "$1:00" sh -c "$2"
}

@test "after a takeover at 0:10, the evening job computes 31 May, unless it reads the plain date" {
    after_takeover "$DAY"
    assert_equal "$(<closed)" 2027-05-31
    after_takeover 'date +%F'
    assert_equal "$(<closed)" 2027-06-01
}

@test "after a takeover on 1 June, the job for the end of the month closes May, unless it reads the plain date" {
    after_takeover "$MONTH"
    assert_equal "$(<closed)" 2027-05
    after_takeover 'date +%Y-%m'
    assert_equal "$(<closed)" 2027-06
}

@test "the day is right for the first and last start in the table, also when the clocks change" {
    local first last day
    read -r first last < <(sed -nE 's/^\| in the evening .* from ([0-9:]+) to ([0-9:]+) .*/\1 \2/p' "$(page_file)")
    for day in 2027-05-31 2027-03-{27,28} 2027-10-{30,31}; do
        assert_equal "$(output_at "$day $first" "$DAY")" "$day"
        assert_equal "$(output_at "$(date -d "$day tomorrow" +%F) $last" "$DAY")" "$day"
    done
}

@test "each month is right for the first and last start in the table, also when the clocks change" {
    local first last month
    TZ=EST5EDT,M3.2.0,M11.1.0 # New York, where they change in the first half of a month
    read -r first last < <(sed -nE 's/^\| at the end .* from the ([0-9]+)th to the ([0-9]+)th .*/\1 \2/p' "$(page_file)")
    for month in {2027,2028}-{01..12}; do
        assert_equal "$(output_at "$month-$first 00:00" "$MONTH")" "$month"
        assert_equal "$(output_at "$(date -d "$month-$last next month" +%F) 23:59" "$MONTH")" "$month"
    done
}
