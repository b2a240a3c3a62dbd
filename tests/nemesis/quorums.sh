#!/usr/bin/env bash
# Faults and checks follow the quorum of the target, which need not be a majority.
#
# Tier: check bundled
# Tier: ci declared
# Tier: nightly shipped redis postgres postgres:standbys=synchronous
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

try() { # TARGET, FIELDS
    echo "return { time = 4, min_ops = 1, workload = register { rate = 20 }, $2 }" >s.lua
    run run s.lua --target "$1" --seed 1 --no-report
}

check_bundled() {
    local three='nodes = 7, nemesis = timeline { { "kill", at = 1, nodes = { 5, 6, 7 }, forever = true } }'
    try raft "$three"
    expect_status "Raft survives without three of seven nodes" 0
    try pbft "$three"
    expect_run "PBFT would not, so the fault is refused" 254 'n5 n6 n7 cannot be killed permanently, .* is 5 of n1'
    try raft "${three/5, 6/4, 5, 6}"
    expect_run "so is the loss of four with Raft" 254 'only a minority of the voters can be killed permanently'

    try pbft 'nodes = 7, nemesis = function(c) sleep(1) c:start(process.destroy { 5, 6, 7 })
      expect("two are dead", c:status(6).dead and not c:status(7).dead) end'
    expect_run "process.destroy spares the third" 0 'spared a node, because a majority and a quorum must stay alive'
    try pbft 'nodes = 7, nemesis = function(c) sleep(1) c:during(disk.wipe { 5, 6, 7 }, 0.2) end'
    expect_run "three disks are not wiped" 2 'n5 n6 n7 cannot be wiped or truncated'
    try pbft 'nodes = 7, nemesis = function(c) expect("it is four", #c:pick "majority" == 4 and c.minority == 3) end'
    expect_status "the selector \"majority\" still counts nodes" 0

    run test majority-split --target pbft --seed 1 --time 20
    expect_status "majority-split leaves PBFT a quorum" 0
}

check_size_notes() { # SHAPE, the number of notes
    local command
    echo "return { doc = 'a test', shape = { leaders = 'none', $1 }, ready = function() return true end,
      node = function() return { argv = { 'sleep', '1000' } } end, open = function() return {} end,
      operations = { read = function() return ok(nil) end } }" >store.lua
    echo 'return { nodes = 2, time = 1, min_ops = 1, workload = register { rate = 20, mix = { read = 1 } },
      nemesis = function(c) c:during(process.pause(2), 0.1) end }' >s.lua
    for command in 'run --no-report --seed' 'hunt --seeds' 'test --seeds'; do
        # shellcheck disable=SC2086
        run $command 1 s.lua --target ./store.lua
        expect_same "${command%% *} with { $1 } has $2 notes on the majority of two nodes" "0 $2" \
            "$status $(cat out.txt err.txt | grep -c 'majority of 2 nodes' || true)"
    done
}

# These systems have no failover, so only their primary decides whether they can serve.
check_shipped() { # TARGET
    local down='nodes = 3, time = 8, checks = { majority_serves { within = 3 } },
      nemesis = function(c) sleep(1) c:during(process.kill { NODES }, 6) end'
    can "$1" "${1%%:*}|programs" || return 0
    try "$1" "${down/NODES/1}"
    expect_run "$1 owes nothing without its primary" 2 'no fault left a healthy majority'
    try "$1" "${down/NODES/2}"
    expect_run "$1 owes service without one replica" 0 'majority_serves +valid'
    try "$1" "${down/NODES/2, 3}"
    if [[ $1 == *=synchronous ]]; then
        expect_run "$1 owes nothing without both" 2 'no fault left a healthy majority'
    else
        expect_run "$1 owes service without both" 0 'majority_serves +valid'
    fi
    try "$1" 'nodes = 3, nemesis = timeline { { "kill", at = 1, nodes = 1, forever = true } }'
    expect_run "the primary of $1 cannot be destroyed" 254 'n1 cannot be killed permanently'
}

if [ "$1" = bundled ]; then
    check_bundled
elif [ "$1" = declared ]; then
    can "declared quorums" programs || finish
    check_size_notes '' 1
    check_size_notes 'quorum = 1' 0
    check_size_notes 'voters = { 1 }' 0
else
    for target in "${@:2}"; do check_shipped "$target"; done
fi
finish
