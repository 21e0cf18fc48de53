#!/usr/bin/env bats
# The Debian package: it is built in a clean system, installed in another one, used there and purged. `make check-deb`
# runs this suite. It needs root, a mirror (from the apt sources of this machine) and some minutes. It only writes to the
# test's directory and to build/deb, which gets the package. RELEASE=trixie selects another release of Debian.

load ../lib/common
load ../lib/debian
load ../lib/page

setup_file() {
    common_setup_file
    BASE=$FILE_ROOM/base BUILDER=$FILE_ROOM/builder CLEAN=$FILE_ROOM/clean
    DEBS=${DEBS:-$ROOT/build/deb}
    export BASE BUILDER CLEAN DEBS
    why_not >"$FILE_ROOM/why-not" || return 0
    find_mirror
    debian_install "${RELEASE:-$CODENAME}" "$BASE" >"$FILE_ROOM/base.log" 2>&1 || {
        tail -n 30 "$FILE_ROOM/base.log" >&2
        return 1
    }
}

setup() {
    common_setup
    if [[ -s $FILE_ROOM/why-not ]]; then skip_or_fail "$(<"$FILE_ROOM/why-not")"; fi
}

# --- Systems in directories ---

# If the package cannot be tested here, prints the reason and fails.
why_not() {
    local tool
    if [[ $(id -u) != 0 ]]; then
        echo 'only root can install a system in a directory'
        return 1
    fi
    for tool in debootstrap dpkg-buildpackage lintian apt-get unshare; do
        command -v "$tool" >/dev/null || {
            echo "$tool is not installed: tools/deps debcheck installs it"
            return 1
        }
    done
    find_mirror
    if [[ -z $MIRROR ]]; then
        echo "apt's sources name no mirror for ${CODENAME:-this system} (apt-get update?)"
        return 1
    fi
    /usr/lib/apt/apt-helper download-file "${MIRROR%/}/dists/$CODENAME/InRelease" "$FILE_ROOM/InRelease" \
        >/dev/null 2>&1 || {
        echo "the mirror in apt's sources does not answer"
        return 1
    }
}

# Installs packages there, with the network of this machine.
install_there() { # ROOT PACKAGE...
    local root=$1
    shift
    enter "$root" apt-get -qq -y --no-install-recommends install "$@"
}

the_deb() {
    set -- "$DEBS"/redislock_*.deb
    [[ -e $1 ]] || fail "there is no package in $DEBS" || return
    DEB=$1
}

# --- The package ---

@test "a normal user can build the package in a clean system that has only its build dependencies" {
    cp -a "$BASE" "$BUILDER"
    "$ROOT/tools/dist" "$ROOM/source.tar.gz"
    mkdir -p "$BUILDER/build/source"
    tar -xzf "$ROOM/source.tar.gz" -C "$BUILDER/build/source" --strip-components=1
    enter "$BUILDER" apt-get -qq -y --no-install-recommends install build-essential
    enter "$BUILDER" sh -c 'cd /build/source && apt-get -qq -y --no-install-recommends build-dep ./'
    chown -R nobody "$BUILDER/build"
    enter "$BUILDER" setpriv --reuid=nobody --regid=nogroup --clear-groups \
        sh -c 'cd /build/source && dpkg-buildpackage -us -uc'
    rm -rf "$DEBS"
    mkdir -p "$DEBS"
    cp "$BUILDER"/build/redislock* "$DEBS"
    the_deb
    [ "$(dpkg-deb -f "$DEB" Version)" = "$(<"$ROOT/VERSION")" ]
}

@test "lintian reports no errors and no warnings" {
    the_deb
    run -0 lintian --allow-root --fail-on error,warning "$DEBS"/*.changes
}

@test "the links in the installed documents lead to files of the package" {
    local page pages
    the_deb
    dpkg-deb -x "$DEB" "$ROOM/x"
    mapfile -t pages < <(find "$ROOM/x/usr/share/doc" -name '*.md')
    ((${#pages[@]} > 10))
    for page in "${pages[@]}"; do
        links_exist "$page" "$ROOM/x"
    done
}

@test "only the page about other ways to install names the program in /usr/local/bin" {
    the_deb
    dpkg-deb -x "$DEB" "$ROOM/x"
    cd "$ROOM/x/usr/share"
    run find . -type f -exec zgrep -l /usr/local/bin/redislock {} +
    assert_output ./doc/redislock/docs/install.md
}

@test "the program and the TLS module are hardened and use the libraries of the system" {
    local file
    the_deb
    dpkg-deb -x "$DEB" "$ROOM/x"
    for file in "$ROOM"/x/usr/bin/redislock "$ROOM"/x/usr/lib/*/redislock/redislock-tls.so; do
        run -0 readelf -hldW --dyn-syms "$file"
        [[ $output =~ Type:\ +DYN && $output == *GNU_RELRO* && $output =~ (BIND_NOW|FLAGS_1.*NOW) ]]
        [[ $output =~ GNU_STACK.*\ RW\ + && $output == *__stack_chk_fail* ]]
    done
    run -0 readelf -dW --dyn-syms "$ROOM/x/usr/bin/redislock"
    [[ $output == *__vsnprintf_chk@* ]]
    [[ $output == *libhiredis.so* && $output == *libsodium.so* && $output != *libssl* ]]
}

# Prints all files and directories of ROOT, except the records of apt and dpkg.
content() {
    (cd "$1" && find . -xdev \( -path ./proc -o -path ./room -o -path ./tmp -o -path ./var/log -o \
        -path ./var/cache/apt -o -path ./var/lib/apt -o -path './var/lib/dpkg/*-old' \) -prune \
        -o -printf '%p %y %m %U:%G\n' | LC_ALL=C sort)
}

@test "apt installs the package with all dependencies, it works, and nothing is left after a purge" {
    the_deb
    cp -a "$BASE" "$CLEAN"
    cp "$DEB" "$ROOM/redislock.deb"
    mkdir -p "$CLEAN/room"
    content "$CLEAN" >"$ROOM/before"

    install_there "$CLEAN" /room/redislock.deb
    [ "$(enter "$CLEAN" redislock --version)" = "redislock $(<"$ROOT/VERSION")" ]
    local file
    for file in bin/redislock share/man/{man1/redislock.1,man5/redislock.conf.5,man7/redislock-{protocol,recipes}.7,man8/redislock-admin.8}.gz \
        share/bash-completion/completions/redislock \
        share/zsh/vendor-completions/_redislock share/fish/vendor_completions.d/redislock.fish \
        share/doc/redislock/{copyright,README.md,CHANGELOG.md,docs/upgrading.md,changelog.gz} \
        share/doc/redislock/examples/{crontab,redislock.conf}; do
        # dh_compress does not compress short files.
        [ -f "$CLEAN/usr/$file" ] || [ -f "$CLEAN/usr/$file.gz" ] || fail "/usr/$file is missing"
    done
    run -1 grep -r /usr/local/bin/redislock "$CLEAN/usr/share/doc/redislock/examples"
    grep -q /usr/bin/redislock "$CLEAN/usr/share/doc/redislock/examples/nightly-report.service"

    # The server runs outside, in the test's directory. TCP without TLS only tests that the TLS module can be loaded.
    redis_start --tcp
    run -0 enter "$CLEAN" redislock -u "unix:///room/${SOCK#"$ROOM"/}" nightly-report -c 'echo "$REDISLOCK_LOCK_KEY"'
    [ "$output" = lock:nightly-report ]
    run -75 enter "$CLEAN" redislock -u "unix:///room/${SOCK#"$ROOM"/}" nightly-report -- \
        redislock -u "unix:///room/${SOCK#"$ROOM"/}" nightly-report -- true
    [[ $output == *"nightly-report: held by "* ]]
    [ "$(rcli exists lock:nightly-report)" = 0 ]
    run -69 enter "$CLEAN" redislock -u "rediss://127.0.0.1:$(redis_port)" --connect-timeout 1s nightly-report -- true
    [[ $output != *module* ]]

    enter "$CLEAN" apt-get -qq -y --autoremove purge redislock
    content "$CLEAN" >"$ROOM/after"
    diff "$ROOM/before" "$ROOM/after"
}

# SUITES contains the names of the suites to run, or `all`, which takes as long as `make check`.
@test "the package's own tests pass with the package" {
    local suites=${SUITES-tests/lock/lock.bats} packages
    [[ $suites != all ]] || suites=
    the_deb
    cp "$DEB" "$ROOM/redislock.deb"
    [ -d "$BUILDER/build/source" ]
    packages=$(sed '/^Tests:/d; /^Restrictions:/d; s/^Depends://; s/@builddeps@//; s/@//' "$ROOT/debian/tests/control" |
        tr -s ', \n' '\n' | sort -u)
    # shellcheck disable=SC2086 # words on purpose
    install_there "$BUILDER" /room/redislock.deb $packages
    enter "$BUILDER" /build/source/debian/tests/smoke
    # shellcheck disable=SC2086
    enter "$BUILDER" /build/source/debian/tests/suites $suites
}
