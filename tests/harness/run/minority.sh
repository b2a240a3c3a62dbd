#!/usr/bin/env bash
# The note that no client stayed with a node that was cut off, in runs without extra reads.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

write_scenario() { # fields, fault
    echo "return { nodes = 5, time = 8, min_ops = 1, workload = register {}, extra_reads = false, $1
      nemesis = function(c) sleep(1) c:during(${2:-partition.one 'leader'}, 5) end }" >s.lua
}
expect_no_note() { # what, options
    run run s.lua --seed 1 --no-report "${@:2}"
    expect_none "$1" "$(grep 'no client stayed' out.txt || true)"
    expect_says "(it ran)" "$out" '^verdict +(in)?valid'
}
note='no client stayed with a node that was cut off.*--set pinned=true'

write_scenario ''
run run s.lua --seed 1 --no-report
expect_said "a node that nobody asks gets a note" 0 "^note +$note"
expect "which is stored for the page" grep -Eq "$note" store/*/notes.json
run run s.lua --seed 1 --no-report --json
expect_json "the JSON has it" 0 '[.notes[].id] == ["scenario/unasked-minority"]'
run test s.lua --seeds 1..3
expect "a suite has it once" [ "$(grep -Ec "$note" out.txt)" = 1 ]
run run s.lua --seed 1 --no-report --set reads=local
expect_said "local reads stay with their node, which reveals that they are stale" 1 '^why +linearizable'

expect_no_note "extra reads need no note" --set extra_reads=true
for value in side true; do
    expect_no_note "clients stay with pinned=$value" --set pinned=$value
    run run anything --seed 1 --no-report --set pinned=$value
    expect_status "the default hunt takes that, too" 0
done
run run s.lua --seed 1 --no-report --set pinned=true --set min_ops=500
expect_said "too few successes are put down to pinning" 2 '^why +load: .*pinned clients do not follow the leader'
for options in 'calm --time 5' 'leader-isolation --set clients=1' 'bank --target chain' 'heartbeats --time 15'; do
    # shellcheck disable=SC2086
    run run $options --seed 1 --no-report --set pinned=true
    expect_said "pinning does not make a correct system invalid: $options" 2 \
        '^why +(settings: with --set pinned|load: no write .*not the leader)'
done
write_scenario 'client = { timeout = 20, try_timeout = 20 },'
expect_no_note "so do clients that keep waiting" --target epaxos
write_scenario '' 'process.kill "leader"'
expect_no_note "nobody can stay with a dead node"
write_scenario '' 'partition.isolate("leader", { clients = true })'
expect_no_note "nor with one that clients cannot reach"
finish
