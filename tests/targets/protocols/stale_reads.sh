#!/usr/bin/env bash
# Each scenario in stale_reads/ gave a stale read in a release. It is valid now. With the bug planted again, clients see
# the stale read, and an invariant names its cause.
# Tier: check
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

while read -r scenario bug invariant; do
    options=("$tree/tests/targets/protocols/stale_reads/$scenario.lua" --seed 1 --no-report)
    run run "${options[@]}" --target "${bug%/*}"
    expect_status "$scenario is valid" 0
    run run "${options[@]}" --mutant "$bug" --no-invariants
    expect_said "clients see $bug" 1 '^why +linearizable: '
    run run "${options[@]}" --mutant "$bug"
    expect_said "it breaks '$invariant'" 1 "^why +invariants: $invariant: "
done <<'END'
old-round raft/refusal-confirms-round reads rest on a quorum
vote-in-lease raft/vote-after-late-reply voters keep a lease
late-handover multipaxos/handover-ends-any-lease voters keep a lease
missed-no-op epaxos/no-op-forgotten later ballots carry what is chosen
END
finish
