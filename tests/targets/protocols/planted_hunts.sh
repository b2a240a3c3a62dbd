#!/usr/bin/env bash
# Hunts find the planted bugs: in the scenario that `harrow mutants` names, and without a scenario. A hunt ends at its
# first failure, so the wide ranges of seeds cost nothing. tests/harness/script/workloads/workloads.sh hunts the store's
# bugs.
#
# Tier: ci
# Tier: nightly rare
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# A hunt that draws everything needs thousands of seeds for each of these bugs. So it gets these --set options.
declare -A narrowed=(
    [raft/old-reply-counted]='faults=lag,delay nodes=3'
    [raft/lease-after-transfer]='reads=lease faults=transfer,lag,delay,cut'
    [raft/vote-after-restart]='reads=lease faults=cascade'
    [multipaxos/wiped-acceptor]='members=true'
    [multipaxos/old-accept-counted]='faults=late nodes=4'
    [paxos/read-round-reused]='faults=kill,late nodes=3 reads=index keys=1'
    [zab/sync-without-quorum]='faults=distant'
)
rare='^(multipaxos/old-accept-counted|paxos/read-round-reused) ' # even so

finds() { # scenario, bug
    local options=() setting
    for setting in ${narrowed[$2]:+size=small workload=register ${narrowed[$2]}}; do options+=(--set "$setting"); done
    run hunt "$1" --mutant "$2" "${options[@]}" --seeds "1..$seeds" -j 1 --no-shrink --no-report
    expect_status "$1 finds $2${options[*]:+ with ${narrowed[$2]}}" 1
}

"$harrow" mutants | awk 'NR > 1 && ($1 !~ /^store\// || $3 == "anything") { print $1, $3 }' >bugs.txt
if [ "${1:-}" = rare ]; then
    seeds=30000
    while read -r bug scenario; do finds "$scenario" "$bug"; done < <(grep -E "$rare" bugs.txt)
    finish
fi

expect "there are bugs without a scenario" [ "$(grep -c ' anything$' bugs.txt)" -ge 19 ]
expect "at least ten bugs are planted in changes of members" [ "$(grep -c ' interrupted-change$' bugs.txt)" -ge 10 ]
while read -r bug scenario; do
    seeds=200
    [ "$scenario" != interrupted-change ] || seeds=300
    [ "$scenario" != anything ] || seeds=6000
    finds "$scenario" "$bug"
done < <(grep -vE "$rare" bugs.txt)

seeds=3000
for outage in raft/{no-writes-after-failover,one-node-refuses-writes,follower-never-catches-up,election-livelock} \
    store/no-leases; do
    finds anything "$outage"
done
run hunt interrupted-change --seeds 1..10 -j 1 --no-shrink --no-report
expect_status "interrupted-change is valid without a planted bug" 0
finish
