#!/usr/bin/env bash
# Targets with and without a leader get their faults and their load at the same times, or harrow says that they do not.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

for scenario in leader-kill leader-isolation leader-crash-recovery; do
    run compare $scenario --targets raft,epaxos,paxos --seeds 1..1 --time 40 --set rate=20 --json
    expect "$scenario has the same faults for all targets" [ "$(jq '[.targets[].runs[0].faults |
        map([.start_ms, .end_ms])] | unique | length == 1 and (.[0] | length > 1)' <<<"$out")" = true ]
    expect_says "and harrow says so" "${out//$'\n'/}" \
        'All targets get the same faults.*a random node for epaxos and paxos'
    expect "they also get the same load" [ "$(grep -c 'The load differs' <<<"$out")" -eq 0 ]
done

run compare leader-restart --targets raft,epaxos --seeds 1..1 --time 10 --set min_ops=1 --json
expect_says "faults that wait for an election differ" "$out" 'The faults differ between the targets in 1 of 1 seed'
run compare leader-kill --targets raft,epaxos --seeds 1..1 --time 8 --set rate=0 --set clients=2 --set min_ops=1 --json
expect_says "a closed loop is named" "$out" 'The load is a closed loop'
expect_says "the method is stated" "$out" 'Method: 5 nodes, 2 clients, one-way delays of 0.5 ms.*election timeout 0.3 s'
finish
