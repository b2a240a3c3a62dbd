#!/usr/bin/env bash
# The scenarios of Maelstrom's workloads accept the correct node.py, and each of their checks rejects a planted bug.
#     node_workloads.sh [check-all]    check-all adds faults for the correct node, and hunts that find and shrink bugs
#     node_workloads.sh fresh          only hunts the correct node, with the runner's seeds
# Tier: ci
# Tier: nightly fresh
# Tier: weekly check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
node=$tree/tests/maelstrom/node.py
workloads=(echo unique-ids broadcast g-set g-counter pn-counter lin-kv txn-list-append txn-rw-register kafka)

run test "$tree"/scenarios/{echo,kafka}.lua --target raft
expect_says "a target that is no node program is refused" "$out$err" 'needs a node program'
mkdir suite
cp "$tree"/scenarios/{broadcast,lin-kv,txn-list-append,txn-rw-register}.lua suite
run test suite --target raft --seeds 1 -j 1
expect_says "a suite leaves out what needs a node program" "$status $err" '^0 left out .*broadcast.lua: it needs a node'
expect_refused "a misspelt fault is refused" "no fault 'partitions'; the faults are" run lin-kv --set faults=partitions

can "the workloads on a node program" 'local|programs' || finish
PATH=/usr/bin:$PATH # the launcher of a version manager takes longer than a whole run
if ! command -v python3 >/dev/null; then
    skip "python3 is not installed"
    finish
fi

try() { # what, status and pattern, workload, bug, parameters...
    local what=$1 pattern=$2 workload=$3 bug=$4 sets=()
    shift 4
    for parameter in nodes=2 interval=1 timeout=0.3 "$@"; do sets+=(--set "$parameter"); done
    run run "$workload" --target "$node:workload=$workload${bug:+:bug=$bug}" --seed 1 --time 4 --no-report "${sets[@]}"
    expect_says "$workload: $what" "$status ${out//$'\n'/ } $err" "^$pattern"
}

hunt_correct_node() { # seeds, pattern of the status
    local workload
    for workload in "${workloads[@]}"; do
        run hunt --target "$node:workload=$workload" --set faults=any,kill,power --seeds "$1"
        expect_says "$workload: a hunt finds the workload, and no bug in the correct node" "$status ${out//$'\n'/ }" \
            "^$2 .*serves the workload ${workload/pn-/g-};"
    done
}
if [ "${1:-}" = fresh ]; then
    # Most of a few seeds can be unknown. By its definition, echo is unknown whenever a fault loses a request.
    hunt_correct_node "$(seed_range 10)" '[02]'
    finish
fi

correct() { for workload; do try "the correct node is valid" 0 "$workload" "" faults=partition; done; }
correct unique-ids broadcast kafka
try "a wrong reply" '1 .*why +echo: ' echo wrong-echo nodes=1
try "an id that repeats after a restart" '1 .*why +unique-ids: ' unique-ids duplicate-id nodes=1 faults=kill
try "a lost message, on a node without a client" '1 .*why +broadcast: ' broadcast lost-broadcast faults=partition \
    clients=1
try "a node that refuses its final read" '1 .*why +recovers: .*final read.* on n2' broadcast refused-read
try "slow gossip" '1 .*why +stable-latency: .*max .* \(over the limit\)' broadcast "" faults=partition stable_max=0.1
try "a lost element" '1 .*why +g-set: ' g-set lost-broadcast faults=partition
try "a lost update" '1 .*why +g-counter: ' g-counter lost-update faults=partition
try "a lost update" '1 .*why +pn-counter: ' pn-counter lost-update faults=partition
try "a stale read" '1 .*why +linearizable: ' lin-kv stale-read faults=partition keys=1 interval=2 timeout=1 clients=12
try "a node that is cut off" '1 .*why +availability: ' lin-kv "" faults=partition availability=1
try "nodes with their own lists" '1 .*why +list-append: ' txn-list-append local-txn
try "nodes with their own registers" '1 .*why +rw-register: ' txn-rw-register local-txn
try "a weaker model allows that" 0 txn-rw-register local-txn consistency=read-uncommitted,read-committed
try "a skipped message" '1 .*why +log: ' kafka skipped-message
wrong() { try "$2" "1 .*why +protocol: n1 gave a wrong reply: $3.*; it answered .* with " "$1" "$2" nodes=1; }
wrong kafka offset-ahead 'nobody committed the offset'
try "a lost commit is allowed, but noted" '0 .*note +a node listed no offset' kafka offset-lost nodes=1
try "so is an offset below a commit" '0 .*note +a node listed a lower offset' kafka offset-first nodes=1
try "a node that keeps all commits is valid" 0 kafka '' nodes=1
expect_none "and gets no such note" "$(grep 'a node listed' <<<"$out")"
wrong txn-rw-register list-for-value '.*nobody wrote a list'
wrong txn-list-append value-for-list '.*the list of the appended values'
wrong broadcast nested-set 'nobody added a list'
try "a node that answers no read" '1 .*why +recovers: .*final read.* on n1: timeout' g-counter silent-read nodes=1
[ "${1:-check}" = check-all ] || finish

correct echo g-set g-counter pn-counter lin-kv txn-list-append txn-rw-register
hunt_correct_node 1..10 0

ln -s "$node" pn_counter.py
run hunt --target ./pn_counter.py:workload=pn-counter --seeds 1..2
expect_says "the name of a program tells the counters apart" "$status ${out//$'\n'/ }" '^0 .*workload pn-counter;'

find_and_shrink() { # workload, bug, check, faults
    shrink_into "$2.lua" hunt --target "$node:workload=$1:bug=$2" --set "faults=$4" --seeds 1..500 --json
    expect_says "a hunt finds $2" "$status ${out//$'\n'/ }" "^1 .*\"check\": \"$3\""
    expect_says "and shrinks it to at most 5 faults" "${out//$'\n'/ }" '"shrinking": .*"faults": [0-5],'
    run run "$2.lua" --no-report
    expect_status "the shrunk scenario fails" 1
    run run "$2.lua" --target "$node:workload=$1" --no-report
    expect "but not with the correct node" [ "$status" -eq 0 -o "$status" -eq 2 ]
}
find_and_shrink g-counter lost-update g-counter any
find_and_shrink lin-kv stale-read linearizable any
find_and_shrink broadcast lost-broadcast broadcast any
find_and_shrink unique-ids duplicate-id unique-ids any,kill,power
finish
