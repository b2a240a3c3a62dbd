#!/usr/bin/env bash
# Twins in the simulator: what they break, what is judged, and when a run gets slots for them.
# Tier: check
# Tier: ci includes-lower shrink
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

try() { # FIELDS, CODE OF A NEMESIS, OPTIONS...
    echo "return { nodes = 3, time = 5, min_ops = 1, workload = register { rate = 20 }, $1
      nemesis = function(c) sleep(1) $2 end }" >s.lua
    run run s.lua --seed 1 --no-report "${@:3}"
}

run run twins --seed 1 --no-invariants
expect_said "one twin breaks Raft" 1 'linearizable +invalid' '1 of 3 nodes had a twin, and raft tolerates 0'
expect_says "its copies act in two terms" "$out" 'conflicting messages: the twin .*term=2.* the original .*term=1'
expect "the page draws the twin" grep -q 'twin: leader' store/twins-*/report.html
run replay last
expect_says "the run replays" "$out" 'the same as in the stored run'
run run twins --seed 1 --no-report
expect_none "an invariant ends the run, so more time would not help" "$(grep 'last longer' out.txt || true)"
run run calm --seed 1 --target pbft --time 2
expect "the page knows the roles with which nodes boot" grep -Eq 'leader for [0-9.]+ ms in' store/calm-*/report.html
run run twins --seed 1 --target pbft --no-report
expect_said "PBFT holds although its primary equivocates" 0 'n1 sent conflicting messages: .*pre-prepare.*pre-prepare'
run run twins --seed 1 --target pbft --no-report --set twins=2 --json
expect_same "two twins break it" '["invalid",2,1]' "$(jq -c '[.verdict, .byzantine[]]' out.txt)"

harmless='c:during(process.twin("leader", { peers = {} }), 2)'
try 'twins = 1, checks = { linearizable(), majority_serves { within = 3 } },' "$harmless" --json
expect_status "a twin without peers is harmless, and its original may lead in the recovery" 0
hash=$(field trace_hash <out.txt)
expect_same_again "the stored facts give the same results"
try '' "$harmless" --json
expect_said "a function reveals its need for a slot" 0 'add .twins = 1' "$hash"
try 'twins = 1,' "$harmless" --target vr
expect_status "a fixed membership can have twins" 0

try 'twins = 1,' 'for _, empty in ipairs { false, true } do
  local twin = c:start(process.twin(1, { peers = {}, empty = empty })) sleep(1)
  assert(c:status(1).twin == 4 and c:status(4).up and (c:status(4).last_index == 0) == empty)
  c:during(process.kill(4), 0.2) c:stop(twin) sleep(0.2) assert(not c:status(4).up) end
  c:start(process.twin(2))'
expect_said "a twin has a copied or an empty disk, and keeps its slot" 0 'a twin was left out'

try 'twins = 3,' 'c:during(process.twin("all", { clients = 0 }), 2)'
expect_status "nodes that are all faulty are not taken for dead" 0
try 'twins = 1, settle = 2,' 'c:start(process.destroy(2)) c:start(process.twin(1))' --target pbft --set nodes=4
expect_says "a destroyed node counts against the fault model" "$out" '2 of 4 nodes had a twin or were destroyed'
try 'twins = 1,' 'c:during(process.twin(1, { peers = { 2 }, clients = 1 }), 9)' --target pbft --set nodes=4 --time 1.3
expect_status "a batch that a faulty primary gave to one backup need not be executed" 0

try 'twins = 0,' "$harmless"
expect_said "a run without slots refuses twins" 254 'write twins = 1'
try 'twins = 1,' 'c:start(process.twin(4))'
expect_said "a twin cannot have a twin" 254 'cannot name the slot of a twin'
try 'twins = 1,' 'c:add()'
expect_said "twins exclude membership changes" 254 'cannot change the membership'
try 'twins = 1, spares = 1,' ''
expect_said "and spares" 254 'cannot have .spares'
echo 'return { workload = register {}, nemesis = every { fault = process.twin(1, { lies = true }) } }' >s.lua
expect_refused "real processes cannot lie" 'needs twins that lie, which the local world lacks' run s.lua --world local
expect_refused "--hosts refuses twins" 'needs twins.*--hosts' run twins --world local --hosts a,b --connect 'false {}'

expect_refused "a hunt draws no twin for a target that tolerates none" 'set twins=1' draw --seed 1 --set faults=twin
run draw --seed 1 --target pbft --set nodes=7 --set faults=twin
expect_said "and otherwise as many as it tolerates" 0 'twins = 2,' 'process.twin\(\{ ., . \}'
run draw --seed 1 --target etcd --set twins=1
expect_said "a third-party twin gets time to boot" 0 ' time = 2[0-9],' 'duration = \{ 10, 20 \}'

[ "${1:-}" = shrink ] || finish
echo 'return { nodes = 3, time = 3, min_ops = 1, workload = register { rate = 5, keys = 1, clients = 2 },
  nemesis = timeline { { "slow", at = 0.5, lasts = 0.1, nodes = 1 },
    { "twin", at = 1, nodes = { 1, 2, 3 }, clients = 0.5, empty = true } }, twins = 3 }' >s.lua
shrink_into small.lua hunt s.lua --seeds 1..1 --no-report
expect_same "twins shrink" process.twin "$(grep -oE 'process\.(twin|slow)|"slow"' small.lua)"
run run small.lua --no-report
expect_status "and the small scenario fails" 1
finish
