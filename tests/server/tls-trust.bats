#!/usr/bin/env bats
# With SSL_CERT_FILE and SSL_CERT_DIR, redislock trusts the same servers as OpenSSL does.

load ../lib/common
load ../lib/locks
load ../lib/servers

setup_file() {
    common_setup_file
    export CERTS=$FILE_ROOM/certs
    mkdir -p "$CERTS"/{empty,hashed,intermediate,twin}
    authority ca
    authority stranger
    CERTS=$CERTS/twin authority ca # the same name with another key
    certificate middle ca $'DNS:middle\nbasicConstraints=CA:true'
    certificate good ca IP:127.0.0.1
    certificate deep middle IP:127.0.0.1
    self_signed alone IP:127.0.0.1
    cp "$CERTS/ca.crt" "$CERTS/hashed"
    cp "$CERTS/middle.crt" "$CERTS/intermediate"
    openssl rehash "$CERTS/hashed" "$CERTS/intermediate"
    tls_start good good
    tls_start deep deep
    tls_start alone alone
    cat "$CERTS/deep.crt" "$CERTS/middle.crt" >"$CERTS/chain.crt"
    tls_start chain deep --tls-cert-file "$CERTS/chain.crt"
}

setup() {
    common_setup
    cd "$CERTS" || return
}

# exits STATUS SERVER DIRECTORY FILE...: asserts the status with a bundle of the FILEs, and that openssl agrees.
exits() {
    local address verdict=0
    address=127.0.0.1:$(tls_port "$2")
    export SSL_CERT_DIR=$3 SSL_CERT_FILE=$ROOM/bundle
    cat "${@:4}" >"$SSL_CERT_FILE"
    openssl s_client -verify_return_error -connect "$address" </dev/null &>/dev/null || verdict=77
    URL=rediss://$address run --separate-stderr lock job -- true
    assert_status "$1" && assert_status "$verdict"
}

@test "an authority can be in the bundle or in the directory" {
    exits 0 good empty stranger.crt ca.crt
    exits 0 good hashed stranger.crt
    exits 0 good hashed /dev/null
    exits 77 good empty stranger.crt
    exits 0 alone empty ca.crt alone.crt
    exits 77 alone hashed ca.crt
}

@test "the bundle can complete the chain of a server and of a client" {
    exits 77 deep empty ca.crt
    exits 77 deep empty middle.crt
    exits 0 deep hashed middle.crt
    exits 0 deep intermediate ca.crt
    exits 0 deep empty ca.crt middle.crt
    tls_start strict good --tls-auth-clients yes
    URL=rediss://127.0.0.1:$(tls_port strict) lock --cert deep.crt --key deep.key job -- true
}

@test "a server can send its intermediate certificate" {
    exits 0 chain empty ca.crt
    exits 77 chain empty stranger.crt
}

@test "the name of an authority is not enough, and two can have the same name" {
    exits 77 good empty twin/ca.crt
    exits 0 good empty twin/ca.crt ca.crt
}

@test "an authority that the bundle rejects is not trusted, even if it is in the directory" {
    exits 77 good hashed stranger.crt <(openssl x509 -in ca.crt -addreject serverAuth)
    exits 0 good empty stranger.crt <(openssl x509 -in ca.crt -addtrust serverAuth)
}

@test "a bundle may have comments and CR LF, but a damaged one does not count" {
    exits 0 good empty <(sed '1s/^/# ours\n/; s/$/\r/' ca.crt)
    exits 77 good empty ca.crt <(sed 3d stranger.crt)
    exits 77 good empty ca.crt <(head -n 4 stranger.crt)
    exits 0 good hashed ca.crt <(sed 3d stranger.crt)
}

@test "a bundle with unusual lines counts exactly if OpenSSL accepts it" {
    local change
    for change in '1s/^/# ours\n\n/' '3{N;s/\n//}' '3s/$/ /'; do
        exits 0 good empty <(sed "$change" ca.crt)
    done
    for change in '5s/./=/9' '5s/./!/9' '5s/.$/-/' '5s/.$/\xff/' '5s/.//' '5s/$/\n/' '$s/CERT/OTHER/'; do
        exits 77 good empty ca.crt <(sed "$change" stranger.crt)
    done
}
