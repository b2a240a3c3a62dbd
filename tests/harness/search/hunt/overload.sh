#!/usr/bin/env bash
# The correct protocols pass the generated tests of overload and the shipped scenario, and each planted cause of a
# collapse fails a test that a hunt reaches within 55 seeds.
# Tier: ci raft epaxos
# Tier: nightly includes-lower raft multipaxos paxos epaxos vr zab chain pbft
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

[ $# -gt 0 ] || set -- raft epaxos
seeds=({47..55}) # these take each test of overload once

for target; do
    run hunt --target "$target" --set overload=any --seeds 1..9 --no-shrink --no-report
    expect_status "$target passes each kind of test" 0
    for disturbance in surge slowdown; do
        run run overload --target "$target" --set disturbance=$disturbance --seed 1 --no-report
        expect_status "$target recovers from the $disturbance of the shipped scenario" 0
    done
done

# shellcheck disable=SC2317 # `expect` calls it
is_found() { # target, planted bug
    local seed
    for seed in "${seeds[@]}"; do
        run run anything --target "$1" --mutant "$2" --seed "$seed" --no-report --json
        [ "$status" -eq 1 ] && says "$(field cause_id <out.txt)" '^(throughput|throughput_recovers|latency)/' && return
    done
    return 1
}
expect "a store without admission control is found" is_found raft store/no-admission
expect "endless chains of dependencies are found" is_found epaxos epaxos/endless-dependencies
for target in paxos epaxos; do
    expect "the repeated payloads of $target are found" is_found $target $target/repeats-payloads
done

run hunt --target paxos --set overload=far --seeds 1..6 --no-shrink --no-report
expect_status "distant Paxos admits a surge that it can serve" 0

for set in overload=none nodes=3; do
    run draw --seed "${seeds[0]}" --set $set
    expect_said "--set $set gives an ordinary run instead" 0 'nemesis = \{$'
done
run hunt --seeds 1..1 --set nodes=3 --no-report --json
expect_json "and a hunt says so" 0 'note("batch/no-focused-runs").text | contains("overload")'
expect_refused "an unknown kind is refused" 'have cpus, far, full, links, slowdown, delayed, disks, narrow, replies' \
    draw --set overload=memory
finish
