#!/usr/bin/env bash
# The correct protocols pass the focused runs of a hunt, and the check of each kind can fail.
# Tier: ci raft multipaxos epaxos
# Tier: nightly includes-lower raft multipaxos paxos epaxos vr zab chain pbft
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

[ $# -gt 0 ] || set -- raft multipaxos epaxos
for target; do
    run hunt --target "$target" --set focus=any --seeds "$(seed_range 360)" --no-shrink --no-report
    expect_status "$target passes each kind of focused run" 0
done

finds() { # kind, planted bug, pattern of the check, pattern of the reason
    run hunt --set "focus=$1" --mutant "$2" --seeds 1..10 --no-invariants --no-shrink --no-report --json
    expect_json "focus=$1 finds $2" 1 ".failures[0] | (.check | test(\"^$3\")) and (.why | test(\"${4:-}\"))"
}
for bug in half-transaction less-or-equal else-is-skipped lease-leaves-keys past-is-present; do
    finds steps "store/$bug" 'the store follows its model' 'instead of'
done
finds calm raft/one-node-refuses-writes '(success|latency|recovers)'
finds competition raft/no-writes-after-failover '(majority_serves|recovers)'
finds catch_up raft/follower-never-catches-up '(expectations|recovers)'

fails_with() { # kind, what, change of the scenario, the limit or the expectation that fails
    "$harrow" draw --set "focus=$1" --seed 1 | sed "$3" >changed.lua
    run run changed.lua --seed 1 --no-report --json
    expect_json "focus=$1 notices $2" 1 ".why | contains(\"$4\")"
}
fails_with calm 'slow answers' 's/latency = 0.005/latency = 0.1/' 'p90'
fails_with transfers 'a transfer that has no effect' 's/cluster:transfer(successor)//' 'a transfer needs no election'
fails_with changes 'a slow change' 's/latency = 0.005/latency = 0.6/' 'a change needs no election'
fails_with changes 'a change that does not end' 's/timeout = 80/timeout = 8/' 'the leader gives up'
fails_with walk 'a change that does not end' 's/change.keep_running = .*/change.timeout = 0.001/' 'each change of a'
fails_with catch_up 'a node that stays behind' 's/by = 0.05/by = 0.24/' 'catches up under load'

focused() { seq 60 120 | xargs -n 1 "$harrow" draw "$@" --seed | grep -c '^  settle = 60, min_ops' || true; }
expect "a plain hunt has focused runs" between "$(focused)" 4 24
expect_same "--set focus=none gives ordinary runs instead" "$(focused --set focus=none)" 0
expect_refused "a kind that the protocol lacks is refused" 'have calm, competition, catch_up, large' \
    draw --target epaxos --set focus=transfers
finish
