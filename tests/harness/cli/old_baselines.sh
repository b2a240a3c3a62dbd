#!/usr/bin/env bash
# An unchanged system passes with the baseline of any release, at the default tolerance. harrow leaves out the metrics
# that it has corrected since, and compares the others (docs/reference/releases.md).
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

tar -xzf "$tree/tests/samples/baseline-faults.tar.gz"
tar -xzf "$tree/tests/samples/baseline-model-7.tar.gz" faults
tar -xzf "$tree/tests/samples/baseline-d9414cfa.tar.gz"
cp -r faults before
suite() { run test --seeds 1..10 --baseline "faults/$release.json" "$@"; }
left_out() { # prints the metrics that were not compared in the test with a failover
    jq -r '.scenarios[] | select(.scenario == "faults/leader.lua") | .baseline // "" |
        capture("since the baseline: (?<names>[^;]*)").names // "nothing"' out.txt
}

check_release() { # how many tests can be compared, what is left out, a scenario that can be compared
    suite faults --json
    expect_same "$release: an unchanged system passes" "0 $1" "$status $(jq .baseline.compared out.txt)"
    expect_same "$release: the result names what is left out" "$2" "$(left_out)"
    suite "faults/$3.lua" --set latency_ms=3
    expect_said "$release: a regression fails" 1 '^whole run$' '^  p50, ms .* \+[0-9]+ %$'
}

served='the fraction within the deadline'
release=d9414cfa check_release 3 nothing leader
expect_says "d9414cfa: each kind of fault is compared by itself" "$out" '^kill, leader'
release=3291240f check_release 3 nothing leader
release=9b8cdcd1 check_release 3 "availability, $served" leader
release=5de8f0e5 check_release 3 "availability, failover, $served" leader
everything="p50, p99, availability, failover, $served"
everything+=', and the latencies of each kind of operation'
for release in c98ebd1 537e766 8bd299f9; do
    check_release 1 "$everything" calm
    suite faults/follower.lua --junit junit.xml
    expect_said "$release: a suite with only outdated metrics passes" 0 'nothing was compared; skipped 1 test '
    expect_says "$release: JUnit shows its comparison as skipped" "$(cat junit.xml)" '<skipped message="not compared'
done
expect "no baseline has changed" diff -r faults before

release=8bd299f9
suite faults/follower.lua --update-baseline
suite faults/follower.lua --set latency_ms=3
expect_status "a test that was recorded again finds a regression" 1
finish
