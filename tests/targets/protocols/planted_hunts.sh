#!/usr/bin/env bash
# Hunts find the planted bugs: in the scenario that `harrow mutants` names, and without a scenario. A hunt ends at its
# first failure, so the wide ranges of seeds cost nothing. tests/harness/script/workloads/workloads.sh hunts the store's
# bugs.
#
#     planted_hunts.sh [EVERY]    hunts only one bug in so many; planted.sh runs a stored scenario for each
# Tier: nightly 8
# Tier: weekly includes-lower
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

every=${1:-1} bugs=0
finds() { # scenario, bug
    [ $((bugs++ % every)) -eq 0 ] || return 0
    local strict=()
    [ "$2" != store/data-folder-not-synced ] || strict=(--set folder_sync=true)
    run hunt "$1" --mutant "$2" "${strict[@]}" --seeds "1..$seeds" -j 1 --no-shrink --no-report
    expect_status "$1 finds $2" 1
}

"$harrow" mutants | awk 'NR > 1 && $3 != "-" && ($1 !~ /^store\// || $3 == "anything") { print $1, $3 }' >bugs.txt
expect "there are bugs without a scenario" [ "$(grep -c ' anything$' bugs.txt)" -ge 19 ]
expect "at least ten bugs are planted in changes of members" [ "$(grep -c ' interrupted-change$' bugs.txt)" -ge 10 ]
while read -r bug scenario; do
    [ "$bug" != store/data-folder-not-synced ] || can "$bug" 'local|programs|fuse' || continue
    seeds=200
    [ "$scenario" != interrupted-change ] || seeds=300
    [ "$scenario" != anything ] || seeds=3000
    finds "$scenario" "$bug"
done <bugs.txt

seeds=3000
for outage in raft/{no-writes-after-failover,one-node-refuses-writes,follower-never-catches-up,election-livelock} \
    store/no-leases; do
    finds anything "$outage"
done
run hunt interrupted-change --seeds 1..10 -j 1 --no-shrink --no-report
expect_status "interrupted-change is valid without a planted bug" 0
finish
