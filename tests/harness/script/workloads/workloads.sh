#!/usr/bin/env bash
# The workloads of docs/reference/workloads.md: their scenarios are valid on each protocol that supports them, and they
# find the bugs that can be planted in the store. tests/harness/script/workloads/data_model.sh runs some of them on
# etcd.
#
#     tests/harness/script/workloads/workloads.sh [check | check-all]
# Tier: nightly
# Tier: weekly includes-lower check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

# Scenarios that come with harrow, and one for each workload that has none there. Those for EPaxos need no order of all
# changes.
workloads='config|transactions|bank|write_skew|long_fork|queue|jobs|log|lock|election|leases|heartbeats|watch|registry'
workloads+='|history|revisions'
mapfile -t ordered < <(grep -lE "^  workload = ($workloads) \{" "$tree"/scenarios/*.lua)
everywhere=("$tree"/scenarios/{bank,config-rollout,event-log}.lua)
for workload in transactions write_skew long_fork; do
    echo "return { workload = $workload {}, nemesis = every { fault = process.kill('leader'), min = 3, max = 8 } }" \
        >$workload.lua
    everywhere+=("$PWD/$workload.lua")
    ordered+=("$PWD/$workload.lua")
done
expect "there are scenarios of the workloads" [ ${#ordered[@]} -ge 15 ]

short=(--time 20 --set min_ops=30 -j 1)
targets=(raft)
[ "${1:-check}" = check ] || mapfile -t targets < <(protocols | grep -vx epaxos)
length=("${short[@]}")
[ "${1:-check}" = check ] || length=(-j 1) # a short run may end before each kind of operation has been answered
for target in "${targets[@]}"; do
    run test "${ordered[@]}" --target "$target" "${length[@]}"
    expect_status "the workloads are valid on $target" 0
done
run test "${everywhere[@]}" --target epaxos "${short[@]}"
expect_status "those that need no order of all changes are valid on epaxos" 0

run test calm watch lagging-leader --set known_bugs=avoid --seeds 1 "${short[@]}"
expect_status "a suite can avoid known bugs, even if some scenarios trigger none" 0
expect_refused "a misspelt way to treat known bugs" 'find or avoid' run watch --set known_bugs=avoids

for call in 'watch { rate = 1e9 }' 'queue { rate = 1e-9 }' 'bank { rate = math.huge }' 'log { rate = 0 / 0 }' \
    'history { compact = 2 }' 'leases { ttl = 1e-9 }' 'jobs { visible_after = 1e300 }' 'lock { hold = 1e300 }' \
    'registry { pause = -1 }' 'election { reign = 1e300 }'; do
    echo "return { workload = $call }" >limit.lua
    expect_refused "$call is refused" 'limit.lua:1: .* must be a number from' run limit.lua
done
echo 'return { time = 0.5, min_ops = 1, workload = leases { pause = 0 } }' >limit.lua
run run limit.lua --seed 1 --no-report
expect_status "leases can do without pauses" 0

# For each guarantee that a workload's description lists, the check finds the planted bug.
# shellcheck disable=SC2317
finds() { # scenario, check, bug
    local seed
    for seed in {1..20}; do
        run run "$1" --mutant "$3" --no-invariants --no-report --time 15 --seed "$seed"
        if grep -Eq "^  ${2/#register/linearizable} +invalid" out.txt; then return 0; fi
    done
    return 1
}
(cd "$tree" && base/descriptions.sh) | awk -F '`' -v OFS='|' '
    sub(/.*:@function /, "") { sub(/\(.*/, ""); workload = $0 }
    /Scenario .*, check .*, planted bug .store\// { print workload, $2, $4, $6 }' >promises.txt
while IFS='|' read -r workload scenario check bug; do
    expect "$scenario has the workload $workload" grep -q "workload = $workload {" "$tree/scenarios/$scenario.lua"
    expect "$check finds $bug" finds "$scenario" "$check" "$bug"
done <promises.txt
run mutants store
# The bugs of these two scenarios are not in the data model.
awk '$1 ~ /^store\// && $3 != "anything" && $3 != "overload" { print $1 }' out.txt >bugs.txt
expect_none "each planted bug of the store breaks a listed guarantee" \
    "$(grep -vFf <(cut -d '|' -f 4 promises.txt) bugs.txt)"
finish
