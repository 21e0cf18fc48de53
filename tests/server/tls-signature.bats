#!/usr/bin/env bats
# A wrong signature is a refusal (77) and not an outage, so --on-error does not apply to it.

load ../lib/common
load ../lib/locks
load ../lib/servers

setup_file() {
    common_setup_file
    export CERTS=$FILE_ROOM/certs
    mkdir -p "$CERTS"
    authority ca
    certificate good ca IP:127.0.0.1
    # The signature is at the end of a certificate.
    openssl x509 -in "$CERTS/good.crt" -outform DER | { head -c -8 && printf 'tampered'; } |
        openssl x509 -inform DER -out "$CERTS/damaged.crt"
    cp "$CERTS/good.key" "$CERTS/damaged.key"
}

setup() {
    common_setup
    cd "$CERTS" || return
    export REDISLOCK_CACERT=$CERTS/ca.crt
}

# serve NAME CERTIFICATE [CONFIG ARGUMENT]...: starts a server, and uses it with TLS.
serve() {
    tls_start "$@"
    redis_use "$1"
    URL=rediss://127.0.0.1:$(tls_port "$1")
}

# is_refused REASON [OPTION]...
is_refused() {
    run --separate-stderr lock --on-error run "${@:2}" job -- echo ran
    assert_status 77
    assert_no_output
    assert_one_line "$1"
}

@test "a server's certificate with a wrong signature is refused" {
    serve damaged damaged
    is_refused 'not trusted: certificate signature failure'
}

@test "a client's certificate with a wrong signature is refused" {
    serve strict good --tls-auth-clients yes
    is_refused 'alert decrypt error' --cert damaged.crt --key damaged.key
}

@test "a server that does not have the key of its certificate is refused" {
    # The private half of a key ends at byte 39. The server compares only the public half with its certificate.
    {
        openssl ec -in ca.key -outform DER | head -c 39
        openssl ec -in good.key -outform DER | tail -c +40
    } | openssl ec -inform DER -out "$ROOM/other.key"
    serve keyless good --tls-key-file "$ROOM/other.key"
    is_refused 'does not have the key'
}

@test "with --insecure, a wrong signature does not hide the reason of another failure" {
    serve unverified damaged --tls-auth-clients yes
    is_refused 'alert' --insecure
}

@test "a waiter whose login has worked tries again after a wrong signature" {
    serve changing good --logfile "$ROOM/server.log" --loglevel verbose
    rcli set lock:job other
    spawn waiter "$REDISLOCK_BIN" -u "$URL" -w 60 job -- true
    wait_until 10000 queue_length_is job 1
    rcli config set tls-cert-file "$CERTS/damaged.crt"
    rcli client kill user default
    wait_for_line "$ROOM/server.log" 'Error accepting a client'
    rcli del lock:job
    rcli config set tls-cert-file "$CERTS/good.crt"
    reap waiter 30000
    assert_status 0
}
