#!/usr/bin/env bash
# A nemesis function that turns out to need spare slots or disks gets the run that it would have with their fields.
# Tier: ci
# Tier: ci real-time local
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

try() { # FIELDS, CODE OF A NEMESIS, OPTIONS...
    echo "return { nodes = 3, time = 2, min_ops = 1, workload = register { rate = 20 }, $1 nemesis = function(c)
      sleep(0.7) $2 end }" >s.lua
    rm -rf store
    run run s.lua --seed 1 --no-report --json "${@:3}"
}
outcome() { jq -r '.verdict + .trace_hash' out.txt; }
stored_runs() { "$harrow" runs --json | jq '[.. | .state? | strings] | length'; }

expect_as_declared() { # WHAT, FIELDS, CODE, OPTIONS...
    local declared
    try "$2," "${@:3}"
    declared="$(outcome) $(grep -c 'run again' out.txt || true)"
    [ "$status" -le 2 ] || not_ok "$1: the declared run has a verdict" "$(evidence)"
    try '' "${@:3}"
    expect_same "$1" "$declared 1" "$(outcome) 0 $(stored_runs)"
}

if [ "${1:-}" = local ]; then
    can "a second start in real time" local || finish
    try '' 'c:add()' --world local
    expect_same "a cluster in real time starts again, too" "4 1 1" \
        "$(jq '.spares, (.changes | length)' out.txt | xargs) $(stored_runs)"
    finish
fi

expect_as_declared "a membership change gets spare slots" 'spares = 4' 'c:add()'
expect_json "and the result names the line and the field" 0 \
    'note("scenario/restarted-run").text | test("s.lua:2: .*spares = 4")'
run replay last
expect_said "the stored run replays" 0 'the same as in the stored run'
expect_as_declared "so does a change within pcall" 'spares = 4' 'pcall(c.add, c)'
expect_as_declared "or after a look at the vacant slots" 'spares = 4' 'if c:members().vacant[1] then c:add() end'
expect_as_declared "or after a fault of the new slot" 'spares = 4' 'c:during(partition.isolate(4), 0.1) c:add()'
for fault in 'partition.bridge()' 'process.pause("follower")'; do
    expect_as_declared "or after $fault on one node" 'spares = 4' "c:during($fault, 0.1) c:add()" --set nodes=1
done
try '' 'local all = {} for name, list in pairs(c:members()) do all[name] = list end expect("listed", all.vacant)'
expect_status "pairs sees all lists of the members" 0
try '' 'c:during(partition.isolate(4), 0.1)'
expect_said "without a change, that number is wrong" 2 'named n4, but no such node ever joined; .*spares'
run replay last
expect_said "also in a replay" 2 'the same as in the stored run'
kills='c:during(process.kill(1), 0.1) c:during(process.kill(5), 0.1)'
for code in "$kills c:remove(2)" "c:remove(2) $kills" "$kills c:add()"; do
    try '' "$code" --time 4
    expect_said "a change that does not fill the slot is no excuse: $code" 2 'named n5, but no such node'
done
try '' 'c:during(process.kill(1), 0.1) c:status(4)'
expect_said "nor may a function ask for a node that never joins" 2 'needs more nodes than the cluster has'
try '' 'c:during(process.pause(1), 0.1) c:during(partition.bridge(), 0.1)' --set nodes=1
expect_said "or start a fault that needs one" 2 'needs more nodes than the cluster has'
try '' 'c:start(partition.isolate(4)) c:start(process.pause { 1, 2, 3 }) c:add()'
expect_same "a change that a fault defeats has still tried to fill it" "2 0" "$status $(grep -c 'ever joined' out.txt)"
statuses=''
for seed in 1 2 3 4; do
    try '' 'c:during(partition.isolate { 1, 4 }, 0.1) if chance(0.5) then c:add() end' --seed $seed
    statuses+=" $status"
done
expect_same "a seed that names the slot is valid only if it adds a node" "$statuses" ' 2 0 2 2'
try 'spares = 1,' 'c:during(partition.isolate { 1, 4 }, 0.1) if chance(0.5) then c:add() end'
expect_status "or if the scenario declares it" 0
echo 'local unused = churn {}
return { time = 2, min_ops = 1, workload = register {},
  nemesis = timeline { { "kill", at = 1 } } }' >s.lua
run run s.lua --seed 1 --no-report
expect_said "a guess about an old shrunk file is reported" 0 'looks like a shrunk file .* spare slots'
try '' 'c:during(process.kill(c:members().voters[1]), 0.1) pcall(c.status, c, 4)'
expect_json "a look at the voters needs no slots" 0 'has("spares") | not'
try 'spares = 0,' 'c:remove(3)'
expect_json "a removal needs no spares" 0 '(has("spares") | not) and (.changes | length) == 1'
try 'network = { regions = { names = { "a" }, rtt = { { 0.001 } }, placement = { 1, 1, 1, 1 } } },' 'c:add()'
expect_json "a region for a spare slot declares it" 0 '.spares == 4'
for change in 'c:add()' 'churn { times = 1 }(c)' 'c:isolate(4) c:add()'; do
    try '' "c:during(process.pause(1), 9) $change expect('late', true)"
    expect_json "an expectation behind $change is missed" 2 \
        'check("expectations").verdict == "unknown" and (has("spares") | not)'
done

try 'spares = 4,' 'c:add()' --repeat 2
cp store/*/trace.txt declared.txt
try '' 'c:add()' --repeat 2
expect "a trace has only the last attempt" cmp declared.txt store/*/trace.txt
expect_json "and its result has the note" 0 'any(.notes[]; .id == "scenario/restarted-run")'

try 'checks = { check("few", function(h) return #h:faults() == 0 end) },' 'c:add() c:during(process.pause(4), 0.1)'
shrink_into small.lua shrink last --no-report
run run small.lua --no-report
expect_said "a failure shrinks" 1 'few +invalid'

try '' 'c:during(process.kill(1), 0.1)'
mkdir suite && mv s.lua suite
try '' 'c:during(process.pause(1), 0.1)'
mv s.lua suite/t.lua
run test suite --without kill --seeds 1..2 --json
expect_json "a suite leaves out a function whose faults were all skipped" 0 '[.left_out[].scenario] == ["suite/s.lua"]'

echo 'local original = churn {}
  return { nodes = 3, time = 2, min_ops = 1, workload = register { rate = 20 },
    nemesis = timeline { { "kill", at = 1, lasts = 0.1, nodes = 1 } } }' >old.lua
run run old.lua --seed 1 --no-report --json
expect_json "a shrunk file of an earlier release keeps the slots of its original" 0 '.spares == 4'

can "disks for processes" 'programs|fuse' || finish
expect_as_declared "a power loss gets disks" 'disk_faults = true' 'c:during(disk.power_loss(1), 0.1)' \
    -t raft:process=true
expect_json "and takes effect" 0 'check("faults").verdict == "valid"'
run replay last
expect_said "that run replays, too" 0 'the same as in the stored run'
expect_as_declared "a run can need both" 'disk_faults = true, spares = 4' 'c:during(disk.stall(1), 0.1) c:add()' \
    -t raft:process=true
finish
