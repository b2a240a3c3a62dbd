#!/usr/bin/env bash
# What harrow does for a setting of a protocol: nodes that forget their state, and reads in the order of a session.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

run targets
expect_none "harrow targets has one line for each target" "$(grep '^ ' out.txt || true)"
run targets vr
expect_says "with a name, it lists the settings" "$out" '^ +:disk=log\|none$'
expect_refused "an unknown value is refused, with the known ones" 'no setting disk=tape; it has disk=log\|none' \
    run calm --target vr:disk=tape
expect_refused "and so by a node" 'no setting disk=tape' \
    node --id 1 --peers 127.0.0.1:1 --data d --protocol vr:disk=tape
run run calm --mutant vr/no-crash-vector --time 1 --no-report
expect_says "a planted bug implies its setting" "$out$err" ' on vr:disk=none'

judge() { # TARGET FIELDS [OPTION...]
    echo "return { nodes = 3, time = 6, min_ops = 1, $2 }" >s.lua
    run run s.lua --target "$1" --seed 1 --no-report "${@:3}"
}
crash() { # NODES DOWN: kills each of the list with its own fault, and asserts how many nodes are then down
    echo "workload = register { rate = 50 }, nemesis = function(cluster) sleep(1)
        for _, who in ipairs { $1 } do cluster:start(process.kill(who)) end sleep(1)
        local down = 0
        for _, node in ipairs(cluster.nodes) do down = down + (cluster:status(node).up and 0 or 1) end
        assert(down == $2, down .. ' nodes are down') cluster:heal() end"
}
judge vr "$(crash '"all"' 3)"
expect_status "nodes with disks can all be killed" 0
judge vr:disk=none "$(crash '"all"' 1)"
expect_status "only a minority of nodes that forget is killed" 2
expect_says "and the scenario is unknown" "$out" '^why +crashes: .*at most 1 of 3 nodes'
for fault in 'disk.error("all", { sync = 1 })' 'disk.error("all", { write = 1 })' 'disk.full("all")'; do
    judge vr:disk=none "cluster = { snapshot_entries = 20 }, workload = register {},
        nemesis = function(cluster) sleep(1) cluster:during($fault, 2) end"
    expect_said "$fault counts as a crash, too" 2 'recovers +valid' 'crashes +unknown'
done
judge vr:disk=none "$(crash '1, 2' 1)"
expect_status "a crash spares its node while another is down" 0
expect_says "and the result says so" "$out" 'crashes +valid .*1 fault spared'
judge vr:disk=none 'workload = register { rate = 50 }, nemesis = function(cluster) sleep(1)
    cluster:isolate(1) cluster:during(process.kill(1), 0.1) sleep(1) cluster:start(process.kill(2)) sleep(0.1)
    assert(cluster:status(1).up and cluster:status(2).up) cluster:heal() end'
expect_says "or while another runs, but cannot recover" "$out" 'crashes +valid .*1 fault spared'

declare -A workloads=([register]='register {' [append]='append {'
    [delete]='register { mix = { read = 6, write = 3, delete = 1 },')
for workload in register append delete; do
    lagging="workload = ${workloads[$workload]} rate = 200, keys = 2 },
        network = { latency = 0.005, jitter = 0.004 },
        nemesis = function(cluster) sleep(1)
            cluster:during(network.delay { from = 'leader', to = 'follower', by = 0.1 }, 3) end"
    judge zab:reads=local "$lagging"
    expect_says "$workload: local reads are checked as sequential" "$out" '^  sequential +valid '
    judge zab "$lagging" --mutant zab/local-read-behind
    expect_says "$workload: a read from before its session breaks an invariant" "$out" "invalid +reads keep a session's"
    judge zab "$lagging" --mutant zab/local-read-behind --no-invariants
    expect_says "$workload: and shows in the history" "$out" '^  sequential +invalid '
    judge zab "$lagging"
    expect_status "$workload: the default reads pass the stronger check" 0
    expect "$workload: and are not checked as sequential" [ "$(grep -c sequential <<<"$out")" = 0 ]
done
finish
