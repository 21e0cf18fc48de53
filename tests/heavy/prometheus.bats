#!/usr/bin/env bats
# The metrics of --list --metrics, and the examples for Prometheus in redislock-admin(8), checked by promtool.

load ../lib/common
load ../lib/one_server
load ../lib/locks
load ../lib/page

setup() {
    one_server_setup
    need promtool
    export PAGE=redislock-admin.8
}

@test "promtool accepts the metrics of locks in every state, also with unusual names" {
    hold first held
    hold second -S 2 slots
    run lock failed -- false
    lock --once 1h once -- true
    lock $'a "name" with \\ and \n and \xff' -- true
    rcli set lock:foreign token >/dev/null
    lock --list --metrics >"$ROOM/metrics"
    assert_equal "$(grep -c '^redislock_held{' "$ROOM/metrics")" 6
    run promtool check metrics <"$ROOM/metrics"
    assert_status 0
    assert_no_output
}

@test "the example in the manual page writes the file for the node exporter" {
    home_make
    at_home
    lock nightly-report -- true
    example metrics.crontab | sed "s#^\* \* \* \* \* ##; s#/var/lib/prometheus/node-exporter#$HOME_DIR#" >line
    here line
    run sh -c "$(<line)"
    assert_status 0
    run promtool check metrics <redislock.prom
    assert_status 0
    [[ ! -e redislock.tmp ]]
}

@test "the example of a rule fires if the job has not succeeded for 26 hours, and if there is no record of it" {
    example redislock.rules.yml >"$ROOM/redislock.rules.yml"
    cat >"$ROOM/test.yml" <<'END'
rule_files: [redislock.rules.yml]
evaluation_interval: 1m
tests:
  - name: succeeded at the beginning
    interval: 1h
    input_series:
      - {series: 'redislock_last_success_timestamp_seconds{name="nightly-report"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 25h, alertname: NightlyReportMissing, exp_alerts: []}
      - eval_time: 27h
        alertname: NightlyReportMissing
        exp_alerts:
          - exp_labels: {name: nightly-report}
            exp_annotations: {summary: nightly-report has not succeeded for 26 hours}
  - name: only another job has a record
    interval: 1m
    input_series:
      - {series: 'redislock_last_success_timestamp_seconds{name="other"}', values: '0x30'}
    alert_rule_test:
      - eval_time: 10m
        alertname: NightlyReportMissing
        exp_alerts:
          - exp_labels: {name: nightly-report}
            exp_annotations: {summary: nightly-report has not succeeded for 26 hours}
END
    run promtool test rules "$ROOM/test.yml"
    assert_status 0
}

@test "the rule for a failure names one job, and is silent during a long new run, but not during a pause" {
    example redislock.rules.yml >"$ROOM/redislock.rules.yml"
    cat >"$ROOM/test.yml" <<'END'
rule_files: [redislock.rules.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'redislock_failing{name="nightly-report"}', values: '1x44 0x10'}
      - {series: 'redislock_held{name="nightly-report"}', values: '0x14 1x29 0x10'}
      - {series: 'redislock_held_seconds{name="nightly-report"}', values: '0x14 1+60x14 0x25'}
      - {series: 'redislock_failing{name="service"}', values: '1x55'}
    alert_rule_test:
      - {eval_time: 14m, alertname: NightlyReportFailing, exp_alerts: [exp_labels: {name: nightly-report}]}
      - {eval_time: 29m, alertname: NightlyReportFailing, exp_alerts: []}
      - {eval_time: 44m, alertname: NightlyReportFailing, exp_alerts: [exp_labels: {name: nightly-report}]}
      - {eval_time: 54m, alertname: NightlyReportFailing, exp_alerts: []}
END
    run promtool test rules "$ROOM/test.yml"
    assert_status 0
}

@test "the rule for a failure fires if a job fails every five minutes, but not if another host takes over with success" {
    example redislock.rules.yml >"$ROOM/redislock.rules.yml"
    cat >"$ROOM/test.yml" <<END
rule_files: [redislock.rules.yml]
evaluation_interval: 1m
tests:
  - name: one of five samples sees the job running
    interval: 1m
    input_series:
      - {series: 'redislock_failing{name="nightly-report"}', values: '1x30'}
      - {series: 'redislock_held_seconds{name="nightly-report"}', values: '$(printf '2 0 0 0 0 %.0s' {1..6})0'}
    alert_rule_test:
      - {eval_time: 11m, alertname: NightlyReportFailing, exp_alerts: [exp_labels: {name: nightly-report}]}
      - {eval_time: 30m, alertname: NightlyReportFailing, exp_alerts: [exp_labels: {name: nightly-report}]}
  - name: after a minute of delay, another host needs 20 minutes
    interval: 1m
    input_series:
      - {series: 'redislock_failing{name="nightly-report"}', values: '0x4 1x20 0x10'}
      - {series: 'redislock_held_seconds{name="nightly-report"}', values: '0x4 30 1+60x19 0x10'}
    promql_expr_test:
      - eval_time: 35m
        expr: count by (alertstate) (max_over_time(ALERTS{alertname="NightlyReportFailing"}[35m]))
        exp_samples: [{labels: '{alertstate="pending"}', value: 1}]
END
    run promtool test rules "$ROOM/test.yml"
    assert_status 0
}
