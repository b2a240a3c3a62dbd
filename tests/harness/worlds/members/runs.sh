#!/usr/bin/env bash
# Changes of the members in whole runs of simulated Raft: the evidence, the guard, and the checks that use the members.
# Tier: check
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

# try NEMESIS [FIELDS [ARGUMENT...]]: runs a small scenario with this body of a nemesis.
try() {
    echo "return { nodes = 3, time = 12, min_ops = 20, workload = register { rate = 50 },
        nemesis = function(cluster) sleep(1) $1 end, ${2:-} }" >s.lua
    run run s.lua --seed 1 --no-report "${@:3}"
}
expect_check() { expect_says "$1" "$out$err" "^  $2 +$3 +.*${4:-}"; }

for target in raft multipaxos; do
    try 'for node = 1, 3 do assert(cluster:replace(node) == "done") sleep(1) end' \
        'checks = { linearizable(), available { within = 2, during = true }, lag { entries = 40 },
            catches_up { within = 1 } }' --target "$target"
    expect_status "$target: the service stays available while one node at a time is replaced" 0
    expect_check "$target: all nodes were replaced" members valid '6 changes: 6 done'
done

try 'cluster:remove("leader", { keep_running = true }) sleep(3) cluster:add()' \
    'checks = { linearizable(), new_leader { within = 2 }, lag { entries = 40 } }'
expect_status "a removed leader that keeps running spoils no check" 0

try 'cluster:inject { kind = "members", name = "change", remove = { 5 } }' 'spares = 2'
expect_check "a change without effect is not a fault" faults unknown 'without any measurable effect: change'
expect_says "the text has the outcome and its reason" "$out" 'remove n5.*: refused: n5 is not a member'
try 'cluster:inject { kind = "members", name = "change", remove = { 5 } }' 'spares = 2' --json
expect_says "the JSON has the outcome and its reason" "${out//$'\n'/}" '"outcome": "refused", *"reason": "n5 is not'
expect "the JSON has the size at the start" [ "$(field nodes <<<"$out") $(field spares <<<"$out")" = "3 2" ]

try 'cluster:inject { kind = "members", name = "change", add = { 4 } } cluster:heal()' 'spares = 1'
expect_check "a change goes on after its fault is lifted" members valid '1 done; the members are n1 n2 n3 n4'
try 'sleep(10.999) cluster:add()'
expect_check "a change goes on after the run is healed" members valid '1 done; the members are n1 n2 n3 n4'
try 'cluster:add() cluster:kill(1)' '' --without members
expect_status "--without skips changes" 0

destroy() { echo "cluster:inject { kind = 'kill', name = 'destroy $1', nodes = { $1 }, forever = true }"; }
try "cluster:remove(3) $(destroy 1)"
expect_check "the dead nodes stay a minority of the current voters" faults unknown 'only a minority of the voters'
expect_check "and the cluster recovers" recovers valid
try "$(destroy 1) cluster:remove(1) cluster:change { add = { 1 } } $(destroy 2)" 'spares = 0'
expect_check "the place of a destroyed node is used again" members valid '2 done; the members are n1 n2 n3'
expect_status "and another node can then be destroyed" 0
try "$(destroy 1) sleep(2) cluster:remove(2)"
expect_check "harrow does not ask for what would lose the quorum" members valid '1 refused'
try "$(destroy 1) sleep(2) cluster:remove(2, { force = true })"
expect_check "a quorum that is lost by force is not the fault of the target" settings unknown 'force = true'
expect_status "and the run is unknown" 2

try 'cluster:add()' '' --target epaxos
expect_status "a target with a fixed membership is refused" 254
expect_says "with the reason" "$err" 'needs membership changes, which epaxos lacks: .*use raft'
try 'local function churn() cluster:kill(1) end churn()' '' --target epaxos
expect_status "a scenario's own function called churn needs no changes" 0
try 'cluster:add()' 'spares = 13'
expect_says "too many spares are refused" "$err" '3 nodes leave room for at most 12 spares'
try 'cluster:add()' 'network = { regions = { names = { "a", "b" }, placement = { "a", "b", "b" },
    rtt = { { 0.001, 0.01 }, { 0.01, 0.001 } } } }' --json
expect_says "spare places repeat the regions" "$(tr -d ' \n' <<<"$out")" '"name":"a","nodes":\[1,4,7\]'
finish
