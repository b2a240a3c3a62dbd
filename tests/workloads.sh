#!/usr/bin/env bash
# The workloads of docs/workloads.md: their scenarios are valid on each protocol that supports them, and they find the
# bugs that can be planted in the store.
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/program.bash"
tree=$OLDPWD

# Scenarios that come with harrow, and one for each workload that has none there. Those for EPaxos need no order of all
# changes.
workloads='config|transactions|bank|write_skew|long_fork|queue|jobs|log|lock|election|leases|watch|registry|history'
mapfile -t ordered < <(grep -lE "^  workload = ($workloads) \{" "$tree"/scenarios/*.lua)
everywhere=("$tree"/scenarios/{bank,config-rollout,event-log}.lua)
for workload in transactions write_skew long_fork; do
    echo "return { workload = $workload {}, nemesis = every { fault = process.kill('leader'), min = 3, max = 8 } }" \
        >$workload.lua
    everywhere+=("$PWD/$workload.lua")
    ordered+=("$PWD/$workload.lua")
done
expect "there are scenarios of the workloads" [ ${#ordered[@]} -ge 13 ]

short=(--time 20 --set min_ops=30 -j 1)
for target in raft multipaxos paxos; do
    run test "${ordered[@]}" --target $target "${short[@]}"
    expect_status "the workloads are valid on $target" 0
done
run test "${everywhere[@]}" --target epaxos "${short[@]}"
expect_status "those that need no order of all changes are valid on epaxos" 0

run test calm watch lagging-leader --set known_bugs=avoid --seeds 1 "${short[@]}"
expect_status "a suite can avoid known bugs, even if some scenarios trigger none" 0
expect_refused "a misspelt way to treat known bugs" 'find or avoid' run watch --set known_bugs=avoids

run mutants store --hunt --for 600 -j 1
expect_status "each planted bug of the store is found" 0
finish
