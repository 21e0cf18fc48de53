# Hosts that each run a cron daemon. They are namespaces of this machine, with their own name, processes and crontab.
# The tests set all clocks, so they need not wait for the next minute. Loaded after common.bash and page.bash:
# load ../lib/hosts

declare -gA AHEAD=() # the names of the hosts, and how many seconds their clocks are ahead
CLOCK_SHIFT=0        # the difference between the clock of Redis and the real one, in seconds

# hosts_setup: skips the test if this machine cannot simulate hosts. Call it before redis_start, so that `it_is` also
# sets the clock of Redis. The current directory becomes the home directory of the jobs.
hosts_setup() {
    [[ $(id -u) == 0 ]] || skip_or_fail 'needs root for namespaces' || return
    need cron unshare nsenter perl || return
    [[ -f /etc/crontab && -d /etc/cron.d && -d /var/spool/cron ]] || skip_or_fail 'cron is not set up here' || return
    unshare --mount --uts --pid --ipc --fork true 2>/dev/null || skip_or_fail 'no namespaces here' || return
    export CLOCKSTEP=${REDISLOCK_TOOLS%/*}/chaos/clockstep.so TZ=UTC0 REDIS_SERVER=$ROOM/redis-server
    printf '%s\n' '#!/bin/sh' "LD_PRELOAD=$CLOCKSTEP CLOCKSTEP_FILE=$ROOM/clock exec redis-server \"\$@\"" >"$REDIS_SERVER"
    chmod +x "$REDIS_SERVER"
    : >"$ROOM/clock"
    _clocks_set
    home_make
}

# it_is TIME: sets the clock of Redis to TIME, and those of the hosts to TIME plus their difference. Cron sleeps until
# the first second of a minute is over, so set 02:00:01 to start the jobs for 02:00.
#
# Call it before the first host starts, because cron does not wake up after a step back from the real time. Use dates in
# the past, so that a test without this call fails at once, and not only when its date has passed.
it_is() {
    CLOCK_SHIFT=$(($(date -d "$1" +%s) - $(date +%s)))
    _clocks_set
}

_clocks_set() {
    local name clocks=("$ROOM/clock" "$CLOCK_SHIFT")
    for name in "${!AHEAD[@]}"; do
        clocks+=("$ROOM/$name/run/clock" "$((CLOCK_SHIFT + AHEAD[$name]))")
    done
    perl -e 'while (@ARGV) { open my $clock, "+<", shift or die $!; syswrite $clock, pack "q", shift }' "${clocks[@]}"
}

# host NAME [SECONDS]: starts a host with $ROOM/crontab as the crontab of $CRON_USER (root). Its clock is SECONDS ahead.
# If the directory $ROOM/sbin exists, its programs are added to /usr/sbin of the host.
host() {
    local folder=$ROOM/$1 user=${CRON_USER:-root}
    mkdir -p "$folder"/{etc,spool/crontabs,run}
    rm -f "$folder/run/crond.reboot"
    printf '%s\n' "LD_PRELOAD=$CLOCKSTEP" CLOCKSTEP_FILE=/run/clock "TZ=$TZ" "HOME=$HOME_DIR" REDISLOCK_CONFIG=/dev/null |
        cat - "$ROOM/crontab" >"$folder/spool/crontabs/$user"
    chown "$user" "$folder/spool/crontabs/$user"
    chmod 600 "$folder/spool/crontabs/$user"
    touch "$folder"/{crontab,run/clock}
    AHEAD[$1]=${2:-0}
    _clocks_set
    spawn "${1//-/_}" unshare --mount --uts --pid --ipc --fork --kill-child --mount-proc bash -c '
        set -e
        hostname "$2"
        mount --bind "$1/etc" /etc/cron.d
        mount --bind "$1/spool" /var/spool/cron
        mount --bind "$1/run" /run
        mount --bind "$1/crontab" /etc/crontab
        [[ ! -d $3 ]] || mount -t overlay overlay -o "lowerdir=$3:/usr/sbin" /usr/sbin
        export LD_PRELOAD=$CLOCKSTEP CLOCKSTEP_FILE=/run/clock
        exec cron -f -L 4' - "$folder" "$1" "$ROOM/sbin"
    # cron creates this file after it has read the clock. From then on, it does not miss a minute.
    wait_until 10000 test -e "$folder/run/crond.reboot" || fail "no cron on $1: $(cat "$ROOM/${1//-/_}".{err,out})"
}

# host_crash NAME: kills all processes of a host.
host_crash() {
    local variable=${1//-/_}
    process_end "${!variable}" KILL
    unset "AHEAD[$1]"
}

# on NAME COMMAND...: runs a command on a host.
on() {
    local variable=${1//-/_} init
    read -r init <"/proc/${!variable}/task/${!variable}/children"
    shift
    nsenter --target "$init" --mount --uts --pid --ipc -- "$@"
}
