#!/usr/bin/env bash
# harrow in a container: a node program runs under Docker's default restrictions, and everything else names the options
# that it needs. The test imitates Docker for its own processes, with a seccomp filter, fewer capabilities, and a /proc
# whose parts are hidden.
# Tier: ci real-time
# shellcheck disable=SC2016,SC2317
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/program.bash
. "$here/../../../program.bash"

can "containers" 'local|programs|fuse|syncs' || finish
if [ ! -x /usr/bin/python3 ]; then
    skip "containers: python3 is not installed"
    finish
elif ! unshare -Urm true 2>/dev/null; then
    skip "containers: user namespaces are not available"
    finish
fi
cc -o deny "$here/servers/deny.c"

# The node leaves a daemon behind, outside of its process group.
cat >node.sh <<END
#!/bin/sh
setsid sh -c 'echo \$\$ >>"$temporary/daemons"; exec sleep 600' </dev/null >/dev/null 2>&1 &
/usr/bin/python3 -S "$tree/tests/maelstrom/node.py"
END
chmod +x node.sh
cat >server.lua <<'END'
return {
  doc = "Does nothing",
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  open = function() return true end,
  operations = { read = function() return ok(nil) end, write = function() return fail("read-only") end },
}
END
echo 'return { nodes = 1, time = 0.3, min_ops = 1, workload = register { rate = 20, mix = { read = 1 } } }' >idle.lua
cat >faults.lua <<'END'
local faults = { process.slow(2), process.pause(2), partition.isolate(1), disk.stall(1), process.kill(2) }
return { nodes = 2, time = 3.5, min_ops = 1, client = { timeout = 0.2 }, workload = register { rate = 40 },
  nemesis = function(cluster) for _, fault in ipairs(faults) do cluster:during(fault, 0.6) end end }
END
echo 'return { nodes = 3, twins = 1, time = 3, min_ops = 1, workload = register { rate = 40 },
  nemesis = function(cluster) cluster:during(process.twin(2, { clients = 1, peers = { 1 } }), 2.8) end }' >twin.lua
node=(--target ./node.sh --seed 1 --no-report)
short=(--time 0.5 --set nodes=1)
options='seccomp=unconfined.*apparmor=unconfined.*systempaths=unconfined'

# Has the next commands run as root with Docker's default capabilities and these others, below these commands.
container() { # CAPABILITIES COMMAND...
    local usual=+chown,+dac_override,+fsetid,+fowner,+mknod,+net_raw,+setgid,+setuid,+setfcap,+setpcap
    usual+=,+net_bind_service,+sys_chroot,+kill,+audit_write
    as=(unshare -Urm "${@:2}" setpriv --inh-caps=-all --bounding-set="-all,$usual${1:+,$1}")
}
hiding_proc=(sh -ec 'mount --bind /dev/null /proc/keys; exec "$@"' sh)

living_daemons() { while read -r pid; do [ ! -e "/proc/$pid" ] || echo "$pid"; done <daemons; }
no_daemon_lives() { [ -s daemons ] && [ -z "$(living_daemons)" ]; }

check_default_restrictions() {
    container '' ./deny namespaces
    run run echo "${node[@]}" "${short[@]}"
    expect_valid "a node program runs without namespaces"
    expect_run "the result says what is lost" "$status" \
        'not confined.*cannot be replayed.*clock faults.*power losses'
    expect_says "the replay command names the real world" "$out" '^replay .*--world local'
    expect "no process is left, not even a daemon" no_daemon_lives
    run runs --json
    expect_says "so does the stored run" "$out" '"world": "local"'

    run run faults.lua "${node[@]}"
    expect_valid "kills, pauses, slow nodes, partitions and stalled disks work"
    expect_says "and take effect" "$out" 'every kind took effect'
    run run twin.lua --target "$tree/tests/trust/toy/toy.py" --seed 1 --no-report
    expect_says "so does a twin" "$out" 'every kind took effect'
    for fault in clock power; do
        expect_refused "$fault is refused, with Docker's options" "which this machine lacks: .*$options" \
            run echo "${node[@]}" --set faults=$fault
    done

    run maelstrom test -w echo --bin node.sh --time-limit 1 --node-count 1 --rate 20
    expect_valid "harrow maelstrom works"
    expect_says "and prints the world" "$out" '^runs .*--world local'
    run test echo --target ./node.sh --seeds 1..1 "${short[@]}"
    expect_said "harrow test works, and says what is lost" 0 'not confined'
    cp node.sh echo.sh # the hunt first tries the workload in the name
    run hunt --target ./echo.sh --seeds 1..1 --set time=0.5 --set nodes=1 --no-report
    expect_says "harrow hunt works" "$out" '^1 seed from 1 .* [1-9][0-9]* operations ok'
    expect_says "and says which faults it leaves out" "$out" '^note +clock faults are left out \(--set faults=-clock\)'

    expect_refused "--world sim is refused" "$options.*--world local" run echo "${node[@]}" --world sim
    expect_refused "a server is refused, with Docker's options" "$options" run idle.lua --target ./server.lua
    expect_refused "so are the bundled nodes in real time" "$options" run idle.lua --world local
    run doctor --json
    expect_same "doctor agrees with these runs" 'local missing clocks missing syncs ok fuse missing' \
        "$(jq -r '.[] | select(.what | test("^(local|clocks|syncs|fuse)$")) | .what, .state' out.txt | xargs)"
}

check_killed_harrow() {
    container '' ./deny namespaces
    rm daemons
    "${as[@]}" "$harrow" run echo "${node[@]}" --time 60 --set nodes=1 >/dev/null 2>&1 &
    await test -s daemons
    kill -KILL $!
    wait $! 2>/dev/null || true
    await no_daemon_lives
    expect "no process is left after harrow is killed" no_daemon_lives
}

check_options() {
    local server=(idle.lua --target ./server.lua --seed 1 --no-report)
    container ''
    run run "${server[@]}"
    expect_status "the options of the message are enough for simulated time" 0
    run run "${server[@]}" --world local
    expect_valid "and for real time"
    run hunt --target ./server.lua --seeds 1..1 --set workload=register --set time=1 --no-shrink --no-report
    expect_says "a hunt runs there" "$out" '^1 seed from 1'
    expect_none "and has power losses, as a run does" "$(grep 'left out' out.txt || true)"

    container +sys_admin
    run run "${server[@]}"
    expect_status "a user namespace makes up for CAP_NET_ADMIN" 0
    container +sys_admin "${hiding_proc[@]}"
    expect_refused "if it cannot, the message names that capability" '--cap-add NET_ADMIN' run "${server[@]}"
    container '' "${hiding_proc[@]}"
    expect_refused "hidden parts of /proc are named" 'systempaths=unconfined' run "${server[@]}"

    container +sys_admin,+net_admin ./deny personality
    expect_refused "simulated time names its seccomp option" '--world local.*seccomp=unconfined' run "${server[@]}"
    run run "${server[@]}" --world local
    expect_valid "real time needs only the two capabilities"
    container '' ./deny ptrace
    expect_refused "without ptrace, the message names the local world" 'ptrace.*--world local' run "${server[@]}"
    run run "${server[@]}" --world local
    expect_valid "which works"
}

check_default_restrictions
check_killed_harrow
check_options
finish
