# Small Debian systems in directories, for builds and tests that need a clean system or another release. They need root,
# debootstrap, and a Debian mirror in the apt sources of this machine.

# Prints the sources of apt as lines CODENAME URI COMPONENT ORIGIN.
apt_sources() {
    apt-get indextargets --format '$(CODENAME) $(REPO_URI) $(COMPONENT) $(ORIGIN)' 'Created-By: Packages' |
        sort -u
}

# Sets CODENAME, MIRROR and ORIGIN for the release of this machine.
find_mirror() {
    CODENAME=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    read -r _ MIRROR _ ORIGIN < <(apt_sources | awk -v name="$CODENAME" '$1 == name && $3 == "main"')
}

# debian_install RELEASE ROOT: installs the smallest system that has apt. It uses the mirrors of this machine, including
# those for updates and security.
debian_install() {
    local release=$1 root=$2 http_proxy=''
    find_mirror
    eval "$(apt-config shell http_proxy Acquire::http::Proxy)"
    http_proxy=$http_proxy debootstrap --variant=minbase "$release" "$root" "$MIRROR" </dev/null || return
    apt_sources | awk -v origin="$ORIGIN" -v here="$CODENAME" -v release="$release" '
        $4 == origin && index($1, here) == 1 && (release != "sid" || $1 == here) {
            print "deb", $2, release substr($1, length(here) + 1), $3
        }' >"$root/etc/apt/sources.list"
    { apt-config dump Acquire | grep -i proxy || :; } >"$root/etc/apt/apt.conf.d/90mirror"
    # a mirror may keep the state of an earlier day; apt still checks the signatures
    echo 'Acquire::Check-Valid-Until "false";' >>"$root/etc/apt/apt.conf.d/90mirror"
    echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/quick" # faster, because the system is temporary
    cp /etc/resolv.conf "$root/etc/resolv.conf"
    echo '127.0.0.1 localhost' >"$root/etc/hosts"
    enter "$root" apt-get -qq update
}

# enter ROOT COMMAND...: runs COMMAND in that system, with /proc, the directory $ROOM at /room and a new environment. Its
# mounts and processes end with it.
enter() {
    local root=$1
    shift
    mkdir -p "$root/room"
    # The shell is process 1 there and reaps orphaned processes, so COMMAND must not replace it. The system is mounted
    # on /, because Linux refuses user namespaces in an ordinary chroot.
    unshare --mount --pid --fork --kill-child -- sh -c '
        mount --bind "$1" "$1" && mount -t proc proc "$1/proc" && mount -t devpts devpts "$1/dev/pts" &&
            mount --bind "$2" "$1/room" && cd "$1" && mount --move . / && shift 2 &&
            env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/nonexistent LC_ALL=C.UTF-8 \
                DEBIAN_FRONTEND=noninteractive REDISLOCK_CONFIG=/dev/null chroot . "$@"
        exit $?' \
        sh "$root" "$ROOM" "$@" </dev/null
}

# open_system NAME RELEASE: sets `root` to a Debian system in build/platforms/NAME, which is installed if it is missing, and
# copies the source to /src there. The directory build/platforms is at /room.
open_system() {
    export ROOM=$PWD/build/platforms
    root=$ROOM/$1
    if [[ ! -e $root ]]; then
        echo "== installing Debian in build/platforms/$1"
        rm -rf "$root.part"
        mkdir -p "$ROOM"
        debian_install "$2" "$root.part" >"$root.log" 2>&1 || { tail -n 20 "$root.log" >&2 && return 1; }
        mv "$root.part" "$root"
    fi
    rm -rf "$root/src"
    mkdir "$root/src"
    tools/dist "$root/src.tar.gz"
    tar -xzf "$root/src.tar.gz" -C "$root/src" --strip-components=1
}

# there COMMAND...: runs COMMAND in /src of the system that open_system has selected.
there() {
    enter "$root" sh -c 'cd /src && exec nice "$@"' sh "$@"
}
