#!/usr/bin/env bash
# Hunts find the planted bugs: in the scenario that `harrow mutants` names, and without a scenario. A hunt ends at its
# first failure, so the wide ranges of seeds cost nothing. tests/harness/workload/workloads.sh hunts the store's bugs.
#
# Tier: ci
# Tier: nightly rare
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# Each of these takes hundreds or thousands of seeds.
rare=(raft/{old-reply-counted,lease-after-transfer,vote-after-restart} paxos/read-round-reused
    multipaxos/{old-accept-counted,wiped-acceptor})

finds() { # scenario, bug
    local options=()
    if [ "$2" = multipaxos/old-accept-counted ]; then # no seed is known that finds it with all faults to draw from
        options=(--set 'faults=late,cut,cascade,transfer' --set size=small --set workload=register)
    fi
    run hunt "$1" --mutant "$2" "${options[@]}" --seeds "1..$seeds" -j 1 --no-shrink --no-report
    expect_status "$1 finds $2${options[*]:+ with ${options[*]}}" 1
}

"$harrow" mutants | awk 'NR > 1 && ($1 !~ /^store\// || $3 == "anything") { print $1, $3 }' >bugs.txt
printf '%s \n' "${rare[@]}" >rare.txt
if [ "${1:-}" = rare ]; then
    seeds=50000
    while read -r bug scenario; do finds "$scenario" "$bug"; done < <(grep -Ff rare.txt bugs.txt)
    finish
fi

expect "there are bugs without a scenario" [ "$(grep -c ' anything$' bugs.txt)" -ge 19 ]
expect "at least ten bugs are planted in changes of members" [ "$(grep -c ' interrupted-change$' bugs.txt)" -ge 10 ]
while read -r bug scenario; do
    seeds=200
    [ "$scenario" != interrupted-change ] || seeds=300
    [ "$scenario" != anything ] || seeds=3000
    finds "$scenario" "$bug"
done < <(grep -vFf rare.txt bugs.txt)

seeds=3000
for outage in raft/{no-writes-after-failover,one-node-refuses-writes,follower-never-catches-up,election-livelock} \
    store/no-leases; do
    finds anything "$outage"
done
run hunt interrupted-change --seeds 1..10 -j 1 --no-shrink --no-report
expect_status "interrupted-change is valid without a planted bug" 0
finish
