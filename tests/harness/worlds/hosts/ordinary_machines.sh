#!/usr/bin/env bash
# harrow on a machine with low limits, an unusual shell, or without FUSE or user namespaces: it works, or it refuses at
# the start with the cure. The test lowers limits only for its own processes, and in namespaces of its own.
# Tier: check
# Tier: nightly real-time more
# Tier: ci real-time hosts
# shellcheck disable=SC2016,SC2317 source=tests/testbed.bash
if [ "${1:-}" = hosts ]; then
    . "$(dirname "${BASH_SOURCE[0]}")/../../../testbed.bash"
else
    . "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
fi

cat >node.lua <<'END'
local script = [[
echo "limits: $(for flag in n u i s l q c e r v d f t; do ulimit -S$flag; ulimit -H$flag; done | xargs)"
echo "proc: $(grep -E 'processes|signals' /proc/self/limits | xargs)"
echo "modes: $(umask) $(stat -c %a . etc etc/conf | xargs)"
echo "sbin: $(command -v ldconfig | grep -c sbin)"
exec sleep 1000]]
return {
  doc = "Prints its limits",
  node = function() return { argv = { "bash", "-c", script }, files = { ["etc/conf"] = "text" } } end,
  ready = function() return true end,
  open = function() return true end,
  operations = { read = function() return ok(nil) end },
}
END
scenario() { # FILE, CODE BEFORE THE TABLE, NEMESIS
    echo "$2 return { nodes = 1, time = 1, min_ops = 1, checks = {}, nemesis = $3,
      workload = register { clients = param('clients', 1), rate = 20, mix = { read = 1 } } }" >"$1"
}
scenario idle.lua '' nil
scenario certain.lua '' 'every { fault = all_of(disk.power_loss(1), process.pause(1)), max = 0.1, duration = 0.1,
  times = 1 }'
scenario chosen.lua 'local chosen = param("fault", "none")' 'chosen ~= "none" and function(c)
  if chosen == "power" then c:during(disk.power_loss(1), 0.1) end
  if chosen == "members" then c:add() end
end or nil'

# in_shell COMMANDS ARGUMENTS...: runs harrow after these commands of a shell, below the command in the array `within`.
within=(env)
in_shell() { capture "${within[@]}" bash -ec "$1"$'
''exec "$0" "$@"' "$harrow" "${@:2}"; }
store=runs
run_node() { # COMMANDS SCENARIO OPTIONS...
    rm -rf "$store"
    in_shell "$1" run "$2" --target ./node.lua --seed 1 --out "$store" --no-report "${@:3}"
}
expect_run() { expect_says "$1" "$status $(tr '\n' ' ' <<<"$err $out")" "^$2 .*${3:-}"; } # WHAT STATUS PATTERN
trace_hash() { grep -Eo '"trace_hash": "[0-9a-f]{16}"' out.txt; }

unlimited=$(printf ' unlimited%.0s' {1..8})
usual="limits: 16384 16384 8192 8192 8192 8192 8192 8192 64 64 819200 819200 0 0 0 0 0 0$unlimited
proc: Max processes 8192 8192 processes Max pending signals 8192 8192 signals
modes: 0022 755 755 644
sbin: 1"
expect_usual() { expect_none "$1" "$(diff <(echo "$usual") <(cat "$store"/*/n1/log) || cat err.txt)"; }
low='ulimit -Sn 256 -Si 100 -Ss 256 -Sl 0 -Sq 0 -St 1 -Sf 20 -Sv 400000 -Sd 400000; trap "" CHLD; umask 077
export LC_ALL=POSIX PATH=/usr/bin:/bin HOME=/none'
high='ulimit -n 16385 -u 8193 -i 8193 -Ss hard -Sc hard; umask 000; export LANG=de_DE.UTF-8 LC_ALL='

check_simulated() {
    local first
    run_node "$low" idle.lua --json --set clients=300
    expect_usual "sim: a node has the usual limits after low ones in the shell"
    expect_run "sim: harrow raises its own limit on open files" 0
    expect "the run's folder follows the user's umask" [ "$(stat -c %a "$store"/idle-*)" = 700 ]
    first=$(trace_hash)
    run_node "$high" idle.lua --json --set clients=300
    expect_usual "sim: and after high ones"
    expect "the trace hash does not depend on the shell" [ "$(trace_hash)" = "$first" ]
}

check_hard_limits() {
    run_node 'ulimit -n 1024' idle.lua
    expect_run "a small run works with a low hard limit, and is warned" 0 'open files is 1024 .*can end.*16384.*nofile'
    run_node 'ulimit -n 4096' idle.lua
    expect_run "Linux's own hard limit works, with a warning" 0 'limit on open files is 4096 .*may behave differently'
    sed 's/^exec sleep 1000/sleep 0.5; exec head -c 30M \/dev\/zero >big/' node.lua >writer.lua
    in_shell 'ulimit -f 20000' run idle.lua --target ./writer.lua --seed 1 --no-report
    expect_run "a node that a hard limit ends is not blamed" 2 \
        'why +machine: n1 exited, perhaps .*size of files is 20000'
    in_shell 'ulimit -d 26000' run calm --seed 1 --no-report # loading the libraries of Debian 13 takes over 16,000
    expect_run "a lack of memory names the limit" 255 'out of memory.*ulimit -Hd'
    in_shell 'ulimit -n 64 -s 512' run calm --seed 1 --no-report
    expect_run "the simulator of the bundled protocols needs no high limits" 0
}

without_fuse='[ ! -e /dev/fuse ] || mount --bind -o nodev /dev/null /dev/fuse'
check_without_fuse() { # WORLD
    local within=(unshare -Urm)
    run_node "$without_fuse" chosen.lua --world "$1"
    expect_run "$1: faults that are only named need neither FUSE nor a target that has them" 0
    run_node "$without_fuse" chosen.lua --world "$1" --set fault=power
    expect_run "$1: a power loss without FUSE is refused when it starts" 254 \
        'this fault needs power losses, which this machine lacks: .*chmod 666 /dev/fuse'
    run_node "$without_fuse" certain.lua --world "$1"
    expect_run "$1: one that is certain is refused at the start" 254 \
        'certain.lua needs power losses, which this machine lacks: .*--device /dev/fuse'
}

check_local() {
    local long
    run_node "$low" idle.lua --world local --set clients=300
    expect_usual "local: a node has the usual limits after low ones in the shell"
    expect_valid "local: harrow raises its own limit on open files"
    long="$temporary/a folder with spaces/$(printf 'x%.0s' {1..150})"
    mkdir -p "$long"
    cp "$harrow" "$long/the harrow"
    local harrow="$long/the harrow" store="$long/the store"
    export TMPDIR=$long
    for world in local sim; do
        run_node "$high" idle.lua --world $world
        expect_usual "$world: a node runs with long paths that have spaces"
    done
    in_shell "$low" run idle.lua --world local --seed 1 --out "$store"
    expect_valid "so do the bundled nodes, and the report"
    export TMPDIR=$temporary
    for length in 480 600; do # too long for a node's folder, and for the database
        store=$long/$(printf 'y/%.0s' $(seq $(((length - ${#long}) / 2))))z
        run_node : idle.lua --world local
        expect_run "a path of $length bytes is refused" 254 'too long; .*--out'
    done
}

check_namespaces() {
    local within=(unshare -Urm)
    run_node 'echo 0 >/proc/sys/user/max_inotify_instances' idle.lua
    expect_run "no instance of inotify is refused" 254 'fewer --jobs.*fs.inotify.max_user_instances'
    in_shell 'echo 2 >/proc/sys/user/max_inotify_instances; ulimit -Sn 256' \
        hunt idle.lua --target ./node.lua --seeds 1..8 --jobs 2 --set clients=300
    expect_run "each worker needs one instance, and has the raised limits" 0
    # Without capabilities, root is like an ordinary user: it needs a user namespace.
    local none='echo 0 >/proc/sys/user/max_user_namespaces'
    local as_user=$none'; exec setpriv --bounding-set=-all --inh-caps=-all "$0" "$@"'
    run_node "$as_user" idle.lua
    expect_run "no user namespaces are refused" 254 'cannot create namespaces.*user.max_user_namespaces'
    in_shell "$without_fuse; $as_user" demo --out demo
    expect_run "the demo works without them and FUSE, and says what it left out" 0 'local world is not available'
    sed 's/^  doc =/  user = true, &/' node.lua >user.lua
    for world in local sim; do
        in_shell "$none" run idle.lua --target ./user.lua --world $world
        expect_run "$world: a target with a user of its own needs them for root, too" 254 'user.max_user_namespaces'
    done
    sed 's/operations = {/& write = function() return fail("no") end,/' node.lua >hunted.lua
    in_shell "$without_fuse" hunt --target ./hunted.lua --seeds 1..1 --set workload=register --set time=1 --no-shrink
    expect_says "a hunt without FUSE says what it leaves out" "$out" '^note +power losses are left out'
    run_node "$without_fuse" certain.lua --without power
    expect_run "--without makes FUSE unnecessary" 0
    run_node : chosen.lua --set fault=members
    expect_run "a change of a fixed membership is refused when it starts" 254 'needs membership changes'
}

draws() { for seed in {1..60}; do "$harrow" draw --seed "$seed" "$@"; done; }
check_more() {
    expect "the default scenario has power losses" [ "$(draws | grep -c power_loss)" -gt 0 ]
    expect_none "and none with --set power=false" "$(draws --set power=false | grep power_loss || true)"
    in_shell 'ulimit -n 1024' doctor
    expect_says "doctor names a low hard limit" "${out//$'\n'/ }" \
        'limits +low .*-> the hard limit on open files is 1024'
    sed 's/^  doc =/  prepare = function() return { commands = { { "true" } } } end, &/' node.lua >prepared.lua
    for home in 'unset HOME' 'export HOME=/proc'; do
        in_shell "unset XDG_CACHE_HOME; $home" run idle.lua --target ./prepared.lua
        expect_run "$home: a target that needs the cache is refused" 254 XDG_CACHE_HOME
    done
}

check_hosts() {
    make_hosts 1
    connect="$(command -v enter) {}"
    local options=(--hosts "$hosts" --connect "$connect" --links controller)
    run_node "$low" idle.lua "${options[@]}"
    expect_usual "a node on another host has the usual limits"
    run_node : idle.lua "${options[@]}" --connect "prlimit --nofile=4096 $connect"
    expect_says "a low hard limit there gets a warning" "$err" 'host .*limit on open files is 4096'
}

if ! unshare -Urm true 2>/dev/null; then
    skip "ordinary machines: user namespaces are not available"
elif ! (ulimit -Sn 16385 -Su 8193 -Si 8193) 2>/dev/null; then
    skip "ordinary machines: too few open files or processes are allowed"
elif [ "$(uname -m)" != x86_64 ]; then
    skip "ordinary machines: simulated time needs an x86-64 processor"
elif [ "${1:-}" = hosts ]; then
    check_hosts
elif [ "${1:-}" = more ]; then
    check_local
    check_without_fuse local
    check_namespaces
    check_more
else
    check_simulated
    check_hard_limits
    check_without_fuse sim
fi
finish
