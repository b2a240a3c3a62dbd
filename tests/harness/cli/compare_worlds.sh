#!/usr/bin/env bash
# harrow compare --worlds runs each target in both worlds, and puts their figures side by side.
# Tier: ci
# shellcheck disable=SC2317 # expect calls the functions
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

for worlds in sim sim,sim sim,moon sim,local,sim; do
    expect_refused "--worlds $worlds is refused" 'two different worlds' compare calm --worlds $worlds
done
expect_refused "so is --world with it" 'only one of them' compare calm --worlds sim,local --world sim
expect_refused "and a sweep" 'one world' compare calm --worlds sim,local --sweep nodes=3,5

if can "two worlds" 'limits|local|network|libpcap'; then
    # With more than one client, a busy machine would batch their operations, and so send fewer messages for each.
    echo 'return { nodes = 3, time = 2, workload = register { clients = 1, rate = 10 } }' >short.lua
    run compare short.lua --targets raft --worlds sim,local --seeds 1..1 --set latency=0.01 --out page
    holds() { jq -e "$1" page/compare.json >/dev/null; }
    expect_says "the terminal has both medians and their ratio" "$out" '^  latency p50, ms( +[0-9.]+){3}'
    expect "a target has a column for each world" \
        holds '[.targets[] | .name, .world] == ["raft@sim", "sim", "raft@local", "local"]'
    expect "only the run in real time is stored" holds '[.targets[].runs[0] | has("run")] == [false, true]'
    expect "a cell has the medians of its columns" holds '[.agreement.cells[0].medians[]] ==
        [.targets[].figures[] | select(.metric == "latency_p50" and .operation == null).median]'
    for metric in messages_per_op bytes_per_op; do
        expect "$metric counts the protocol's messages in both worlds, not packets" \
            holds "[.targets[].figures[] | select(.metric == \"$metric\").median] | .[1] / .[0] | . > 0.7 and . < 1.4"
    done
    expect "the command repeats both worlds" holds '.again | endswith("--worlds sim,local")'
    expect "each row of the CSV has its own world" grep -q ',local,raft@local,' page/compare.csv
    expect "the page has the cells" grep -q '>local/sim</th>' page/compare.html
fi

if ! command -v etcd >/dev/null; then
    skip "a simulated program does not take the disks from later real ones: etcd is not installed"
elif can "a simulated program before a real one" 'limits|local|network|libpcap|programs|fuse'; then
    run compare short.lua --targets etcd --worlds sim,local --seeds 1..1 --set min_ops=1 -j 1 --out page
    expect "a simulated program does not take the disks from later real ones" \
        holds '.targets[1].figures[] | select(.metric == "syncs_per_op").median > 0'
fi
finish
