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

# The first seeds that find these bugs. All others take at most 30. After a change to the generated scenarios, a bug may
# show only before its entry; correct the entry then.
declare -A known_seeds=(
    [raft/transfer-never-ends]=44 [raft/old-reply-counted]=132 [raft/lease-after-transfer]=65
    [raft/vote-despite-lease]=59 [raft/vote-after-restart]=59 [raft/refusal-confirms-round]=132
    [raft/vote-after-late-reply]=160 [multipaxos/wiped-acceptor]=512 [multipaxos/handover-ends-any-lease]=65
    [paxos/read-round-reused]=121 [paxos/repeats-payloads]=224 [epaxos/endless-dependencies]=127
    [epaxos/repeats-payloads]=224 [chain/own-grant-omitted]=239 [pbft/first-prepared-wins]=701
    [pbft/false-history]=877 [pbft/full-queue]=1200 [pbft/endless-transfer]=346 [pbft/follows-one-replica]=362
    [pbft/proposal-below-top]=1640 [pbft/old-openings]=57
    [chain/resends-backlog]=959 [paxos/fixed-deadlines]=2026
    [store/sync-error-ignored]=40 [store/no-sync-at-start]=40 [store/torn-tail-refused]=112
)

every=${1:-1} bugs=0
finds() { # scenario, bug
    [ $((bugs++ % every)) -eq 0 ] || return 0
    local strict=()
    [ "$2" != store/data-folder-not-synced ] || strict=(--set folder_sync=true)
    run hunt "$1" --mutant "$2" "${strict[@]}" --seeds "${known_seeds[$2]:-1}..$seeds" -j 1 --no-shrink --no-report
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
