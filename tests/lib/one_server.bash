# For suites whose tests share one server. Each test starts with an empty one. Loaded after common.bash, whose
# setup_file and setup it replaces:  load ../lib/one_server
#
# A suite with its own setup calls one_server_setup first.

one_server_setup_file() {
    common_setup_file
    redis_start
}

one_server_setup() {
    common_setup
    redis_use main
    rcli flushall >/dev/null
    rcli config resetstat >/dev/null
    export LOGNAME=deploy
}

setup_file() { one_server_setup_file; }
setup() { one_server_setup; }
