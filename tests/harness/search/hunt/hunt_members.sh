#!/usr/bin/env bash
# Hunts draw changes of the members, and shrinking and explaining understand them.
#
# Tier: check
# Tier: nightly draws
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

if [ "${1:-}" = draws ]; then
    draws() { for seed in $(seq "${count:-30}"); do "$harrow" draw --seed "$seed" "$@"; done; }
    churning() { draws "$@" | grep -Ec '^    churn \{|ends_run = .*voters = ' || true; }
    some=$(count=80 churning)
    expect "some of the drawn runs change their members, but not most" [ $((some > 0 && some < 40)) = 1 ]
    expect "none does for a protocol with fixed members" [ "$(churning --target epaxos)" = 0 ]
    expect "or with --set members=false" [ "$(churning --set members=false)" = 0 ]
    drawn=$(draws --set members=true)
    expect "all do with --set members=true" [ "$(grep -Ec '^    churn \{|ends_run = .*voters = ' <<<"$drawn")" = 30 ]
    seed=30
    for part in 'keep_running = 1' 'at_once = 3' 'concurrent = 2' 'on = "leader", fault = partition.isolate' \
        'when = "[^"]*configuration' process.kill; do
        until grep -Eq "$part" <<<"$drawn" || [ $((seed += 1)) -gt 300 ]; do
            drawn+=$("$harrow" draw --seed $seed --set members=true)
        done
        expect_says "and some of them have $part" "$drawn" "$part"
    done
    expect "--set faults=members draws nothing else" [ "$(draws --set faults=members | grep -c 'every {')" = 0 ]
    for target in raft multipaxos; do
        run hunt --target $target --set members=true --set size=small --set workload=register --seeds 1..20 -j 1
        expect_status "a hunt with changes does not accuse $target" 0
    done
    finish
fi

expect_refused "changes of fixed members" 'membership is fixed' draw --target epaxos --seed 1 --set members=true
run hunt --set members=true --set size=small --set workload=register --seeds 1..10 -j 1 --json
expect_status "a hunt with --set members=true is valid" 0
expect_says "and changes the members" "$out" '"a leader committed a configuration": [1-9]'

# The bug needs one change that replaces several voters. The first change and most of the places are not needed.
cat >joint.lua <<'LUA'
return {
  nodes = 4, spares = 6, time = 4, min_ops = 1, stable = true, workload = register { clients = 2, rate = 5 },
  nemesis = timeline {
    { "members", at = 1, add = { 6 } },
    { "pause", at = 1.5, lasts = 0.1, nodes = 6 },
    { "members", at = 2, add = { 8, 9, 10 }, remove = { 1, 2, 6 }, keep_running = true },
  },
}
LUA
mutant=(--mutant raft/joint-by-union)
run hunt joint.lua "${mutant[@]}" --seeds 1..20 -j 1 --no-shrink --no-report
shrink_into small.lua shrink last --runs 600 -j 1 --no-report
expect_says "shrinking removes nodes and spares" "$(cat small.lua)" '^  nodes = 3, (spares = [12], )?clients'
expect "and changes" [ "$(grep -c '"members"' small.lua)" = 1 ]
run test small.lua
expect_status "the correct code passes the shrunk file" 0
run run small.lua "${mutant[@]}" --no-report
expect_says "the mutant fails in it" "$out" '^why +invariants: .*joint configuration'
run explain last --for 0.1 --verbose
expect_says "the story names the change" "$out" 'fault begins: members: (add|remove) n'
expect_says "and the configuration" "$(tr -s ' \n' ' ' <<<"$out")" \
    'uses the configuration of index [0-9]+ \([^)]*outgoing'
finish
