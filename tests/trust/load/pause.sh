#!/usr/bin/env bash
# A pause of the whole cluster shows in the latency of every workload in the manual, or else the result says that the
# load is a closed loop. `pause.sh node-programs` tests Maelstrom's workloads.
# Tier: nightly
# Tier: nightly node-programs
# shellcheck source=tests/program.bash disable=SC2016
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# The cluster stands still for 3 s of 10, so the slowest tenth of a schedule waits for about 2 s or more. A closed loop
# has only one slow request for each client.
try() { # WORKLOAD OPTIONS...
    cat >s.lua <<LUA
return {
  nodes = 3, time = 10, min_ops = 1, workload = $1,
  nemesis = function(cluster) sleep(4) cluster:during(process.pause("all"), 3) end,
  checks = { latency { p90 = 1.5, ${only:-} }, latency { p90 = 3, ${only:-} } },
}
LUA
    run run s.lua --seed 1 --no-report --json "${@:2}"
    verdicts=$(jq -r '[.checks[] | select(.name == "latency").verdict] | join(" ")' <<<"$out")
}
evidence() { cat err.txt; }

# A failed request makes a percentile a lower bound, so the higher limit may be unknown.
expect_pause() { expect "$1: the p90 shows the pause" says "$verdicts" '^invalid (valid|unknown)$'; }
expect_closed() { expect "$1: the result says that it is a closed loop" says "$out" 'closed loop'; }
expect_open() { expect_none "$1: it is not called a closed loop" "$(grep 'closed loop' <<<"$out")"; }

# workloads HEADING: the names in the first list or table under this heading, one on each line.
workloads() {
    awk -v heading="## $1" '$0 == heading { on = 1 } on && /^[-|] `/ { print; rows++ } rows && !/^[-|]/ { exit }' \
        "$tree/docs/reference/workloads.md" | sed 's/^..//; s/[(|].*//; s/[`,]//g' | xargs -r -n 1
}

if [ "${1:-}" = node-programs ]; then
    can "the workloads of node programs" 'local|programs' || finish
    PATH=/usr/bin:$PATH # the launcher of a version manager takes longer than a whole run
    names=$(workloads 'Node programs' | grep -v lin-kv) # which is `register`
    for name in $names; do
        options=(--target "$tree/tests/maelstrom/node.py:workload=$name")
        try "maelstrom.${name//-/_} { clients = 3, rate = 30 }" "${options[@]}"
        expect_pause "$name"
        expect_open "$name"
    done
    finish
fi

with_rate='' without_rate=''
for heading in 'Single keys' Transactions 'Queues and logs' 'Locks and leases' 'Watches and revisions'; do
    expect "the manual has workloads under $heading" [ -n "$(workloads "$heading")" ]
    for name in $(workloads "$heading"); do
        run help "api/$name"
        if grep -Eq '^ +rate +rate per second' out.txt; then with_rate+=" $name"; else without_rate+=" $name"; fi
    done
done

for name in $with_rate; do
    case $name in
    jobs) only='operation = "enqueue"' try "jobs {}" ;; # most operations are the workers'
    *) try "$name { rate = 100 }" ;;
    esac
    expect_pause "$name"
    case $name in
    jobs | watch) expect_closed "the workers or watchers of $name" ;;
    *) expect_open "$name" ;;
    esac
done

for name in $without_rate; do
    try "$name {}"
    expect_closed "$name"
done
for workload in 'register { think = 0.1 }' 'register { rate = 0, clients = 1 }' 'bank { rate = 0, clients = 1 }' \
    'gen.stagger(0.01, gen.repeated { f = "read", key = "x" })'; do
    try "$workload" --set latency=0.005
    expect_closed "$workload"
    expect "$workload: the p90 hides the pause" says "$verdicts" '^valid'
done
finish
