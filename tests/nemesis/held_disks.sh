#!/usr/bin/env bash
# A delay of a disk stays active after its end for as long as it holds an operation, in every world that can tell.
# Tier: nightly real-time
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

try() { # NEMESIS, FURTHER FIELDS, OPTIONS...
    echo "return { nodes = 3, time = 4, min_ops = 1, workload = register { rate = 50, mix = { write = 1 } },
      nemesis = function(c) c:await_leader() sleep(0.5) $1 end, $2 }" >s.lua
    find . -name facts.json.gz -delete
    run run s.lua --seed 1 --no-report "${@:3}"
}
lingers() { # WHAT, INDEX OF THE FAULT, LOW, HIGH
    local seconds
    seconds=$(find . -name facts.json.gz -exec zcat {} + |
        jq "(.facts.scopes[$2] | values | .lingers_ns // 0) / 1e9")
    expect "$1: $seconds s" between "$seconds" "$3" "$4"
}

check_world() { # FAULT, OPTIONS...
    try "c:during($1(1, { by = 2 }), 1)" '' "${@:2}"
    lingers "$*: the rest of a delay" 0 0.5 1.7
    try "c:pause(1) sleep(0.3) c:during($1(1, { by = 12 }), 0.5) c:resume(1)" '' "${@:2}"
    lingers "$*: an idle disk holds nothing" 1 0 0
    try "c:during($1(1, { by = 12 }), 0.5) sleep(0.5) c:during(process.kill(1), 0.2)" '' "${@:2}"
    lingers "$*: a kill ends the delay" 0 0.69 1.5
}

check_world disk.stall
check_world disk.slow --set costs=measured
try 'c:during(all_of(disk.stall(1, { by = 1 }), disk.stall(1, { by = 1 })), 0.5)' ''
lingers "concurrent delays add up" 0 1.4 1.7
try 'c:during(disk.stall(1, { by = 3 }), 0.2) sleep(0.2) c:during(disk.stall("all", { by = 0.1 }), 0.5)' ''
lingers "an earlier delay does not prolong a later one" 1 0 0.1

# After the restart, the nodes need longer than this limit to elect a leader.
try 'c:during(disk.stall("all", { by = 12 }), 0.5) c:during(process.kill("all"), 0.1)' \
    'checks = { available { within = 0.1 } }'
expect_run "service is owed once nothing is held" 1 'available'

if can "delayed disks of processes" 'local|programs|fuse'; then
    check_world disk.stall --target raft:process=true
    check_world disk.stall --world local
    try 'c:pause(1) sleep(0.3) c:during(disk.slow(1, { by = 12 }), 0.5) c:resume(1)' '' --world local
    lingers "a slow disk in real time holds nothing if it is idle" 1 0 0
fi
finish
