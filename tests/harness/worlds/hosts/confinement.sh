#!/usr/bin/env bash
# Nodes, and the commands that target files run, cannot change the machine: in both worlds, as root and as an ordinary
# user. The probe only reads capabilities and mount flags and asks for access, so it changes nothing even if it could.
# Tier: ci real-time
# shellcheck disable=SC2317 source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

if [ "$(id -u)" -ne 0 ] && ! unshare -Urm true 2>/dev/null; then
    skip "confinement: this user cannot create namespaces"
    finish
fi
cp "$harrow" harrow # an ordinary user may not be able to read the clone
harrow=$temporary/harrow
chmod 777 .

# Prints what is wrong with the process whose folder in /proc is $1. Capabilities are numbered as in capabilities(7).
cat >inspect.sh <<'END'
allowed=0
for number in 0 1 3 4 5 6 7 8 10 13 14 18 28 31; do allowed=$((allowed | 1 << number)); done
grep '^Cap' "$1/status" | while read -r name bits; do
    [ $((0x$bits & ~allowed)) -eq 0 ] || echo "has the capabilities $name $bits"
done
# In simulated time, the list of mounts is a constant. There probe.sh tests only what the flags are for.
[ "$1 $(cat "${0%/*}/world")" = "/proc/self sim" ] || awk '{flags[$5] = $6} END {
    for (path in flags) {
        if (flags[path] !~ /nodev/ && path !~ /^\/dev\/(null|zero|full|u?random|pts|ptmx)$/) print "devices in " path
        if (flags[path] !~ /^ro/ && path ~ /^\/sys(\/|$)/) print "can write " path
    }
    if (flags["/proc/sys"] !~ /^ro/) print "can write /proc/sys"
}' "$1/mountinfo"
for kind in ipc net pid uts; do
    ! grep -Fx "$(readlink "$1/ns/$kind")" "${0%/*}/namespaces" || echo "is in a namespace of the machine"
done
END
cat >probe.sh <<'END'
here=${0%/*}
{
    sh "$here/inspect.sh" /proc/self
    find /proc/[a-z]* /sys/kernel /sys/power /dev/null -maxdepth 3 -type f -writable 2>/dev/null | head -n 5
    [ ! -w /dev ] || echo "can replace devices"
    [ ! -e "$here/device" ] || ! (: <"$here/device") 2>/dev/null || echo "can open a device"
    [ ! -f /run/systemd/private ] || echo "can reach systemd"
    [ "$PPID" -eq 0 ] || ! kill -0 "$PPID" || echo "can signal harrow"
    head -c 1 /dev/urandom /dev/zero >/dev/null || echo "cannot use harmless devices"
    (: <>/dev/ptmx) || echo "cannot open a pseudo-terminal"
    [ -w /dev/shm ] && [ -w /proc/self/oom_score_adj ] || echo "cannot use shared memory or its own settings"
    [ "$(cat "$here/world")" != sim ] || [ "$(wc -l </proc/$$/mountinfo)" -eq 1 ] ||
        echo "sees the machine's list of mounts, which would change the run"
    own=$(mktemp "$here/own.XXXXXX")
    if chown 65534 "$own" 2>/dev/null; then
        setpriv --reuid=65534 --regid=65534 --clear-groups test -O "$own" || echo "cannot change its user"
    else
        [ "$(cat "$here/user")" != 0 ] || echo "cannot give a file away"
        unshare --map-user=1000 true || echo "cannot change its user in a namespace"
    fi
    echo end
} >"$here/$1.$$" 2>&1
mv "$here/$1.$$" "$here/$1.txt"
[ "$1" = command ] || exec sleep 1000
END
cat >probe.lua <<'END'
return {
  doc = "Looks at what a node and a command can reach",
  node = function(cluster) return { argv = { "sh", cluster.here .. "/probe.sh", "node" } } end,
  ready = function(cluster) return process.run { "test", "-e", cluster.here .. "/node.txt" } == 0 end,
  open = function(cluster) return cluster.here end,
  operations = { read = function(here) process.run { "sh", here .. "/probe.sh", "command" } return ok(nil) end },
}
END
cat >once.lua <<'END'
return { nodes = 1, time = param("seconds", 0.2), min_ops = 1, checks = {}, client = { timeout = 60 },
  workload = register { clients = 1 }, operations = { { at = 0.1, client = 1, f = "read", key = "k" } } }
END
readlink /proc/self/ns/{ipc,net,pid,uts} >namespaces
mknod device c 1 3 2>/dev/null || true # a second /dev/null

check_third_party() { # who, world, how to become that user...
    local who=$1 world=$2 what found
    shift 2
    rm -f node.txt command.txt
    "$@" id -u >user
    echo "$world" >world
    "$@" "$harrow" run once.lua --world "$world" --target ./probe.lua --out "store-$who" --no-report \
        >out.txt 2>&1 || true
    for what in node command; do
        found=$(cat "$what.txt" 2>/dev/null || cat out.txt)
        [ "$found" != end ] || found=
        expect_none "$who, $world world: a $what cannot change the machine, but its user" "$found"
    done
}

find_node() {
    node=$(find /proc -maxdepth 2 -name exe -lname "$harrow" -printf '%h/cmdline\n' 2>/dev/null |
        xargs -r grep -lszx -- --peers || true)
    node=${node%/cmdline}
    [ -n "$node" ]
}

check_bundled() { # who, how to become that user...
    local who=$1 node='' run_pid found
    shift
    "$@" "$harrow" run once.lua --world local --set seconds=100 --out "store-$who" --no-report >out.txt 2>&1 &
    run_pid=$!
    if await find_node; then
        found=$(sh ./inspect.sh "$node")
        [ "$(awk '/^NSpid/ {print NF}' "$node/status")" -gt "$(awk '/^NSpid/ {print NF + 1}' /proc/self/status)" ] ||
            found+=" shares harrow's process namespace"
    else
        found=$(echo "no node started" && cat out.txt)
    fi
    kill -KILL "$run_pid" || true
    wait "$run_pid" 2>/dev/null || true
    expect_none "$who: a bundled node cannot change the machine" "$found"
    await no_node || not_ok "$who: a confined node ends with harrow"
}
no_node() { ! find_node; }

check_user() { # who, how to become that user...
    check_third_party "$1" local "${@:2}"
    if [ "$(uname -m)" = x86_64 ]; then
        check_third_party "$1" sim "${@:2}"
    else
        skip "confinement in simulated time: it needs an x86-64 processor"
    fi
    check_bundled "$@"
}

# In a mount namespace with an empty /run, a file stands in for the socket of systemd.
with_mock_service=(unshare -m sh -c 'mount -t tmpfs none /run && mkdir /run/systemd && : >/run/systemd/private &&
    exec "$@"' sh)
as_nobody=(setpriv --reuid=65534 --regid=65534 --clear-groups)
if [ "$(id -u)" -ne 0 ]; then
    check_user user env
    skip "confinement as root: this is an ordinary user"
elif ! unshare -m true 2>/dev/null; then
    skip "confinement: root cannot create namespaces here"
else
    check_user root "${with_mock_service[@]}"
    if "${as_nobody[@]}" unshare -Urm true 2>/dev/null; then
        check_user nobody "${as_nobody[@]}"
    else
        skip "confinement as an ordinary user: user namespaces are not allowed"
    fi
fi
finish
