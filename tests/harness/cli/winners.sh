#!/usr/bin/env bash
# A comparison marks its winners, ranks no value that the clients decided, and advises commands that work.
# Tier: ci
# Tier: weekly includes-lower all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
# shellcheck source=tests/table.bash
. "$tree/tests/table.bash"

compare() { run compare "$1" --targets raft,epaxos --seeds 1..4 "${@:2}"; }
follow() { # PURPOSE: runs the command that the last comparison has advised
    local words heading="^To compare $1"
    [ "$1" != "with clients" ] || heading='\. Run again with:$'
    read -ra words <<<"$(sed -n "/$heading/{n;p}" out.txt | xargs)"
    run "${words[@]:1}"
    expect_status "the command to compare $1 runs" 0
}

cat >failover.lua <<'LUA'
return {
  nodes = 3, time = 12, min_ops = 10, workload = register { keys = 10, clients = 20, rate = 100 },
  nemesis = function(cluster)
    sleep(2) cluster:during(process.kill("leader"), 3)
    sleep(2) cluster:during(partition.isolate("leader"), 3)
  end,
}
LUA
compare failover.lua
expect_same "each kind of fault has a block" "$(blocks)" 'no fault|kill, leader|isolate, leader|whole run'
expect_says "the deadline is stated" "$(unwrapped)" 'Deadline: 50 ms'
expect_row "few clients give no winner under faults" 'isolate, leader' 'within 50 ms, %' '^(\([0-9.]+\) ){2}.*too few'
expect_row "a difference from the paper stands beside the winner" 'no fault' 'write p50, ms' \
    '^[0-9.]+ < [0-9.]+ .*Unlike its paper, epaxos syncs twice'
follow "with clients"
for fault in isolate kill; do
    expect_row "and gives an answer for $fault" "$fault, leader" 'within 50 ms, %' '^8[0-9.]+ 100 <'
done
compare failover.lua --set clients=300
expect_row "with enough clients, the p99 shows their timeout, and has no winner" 'isolate, leader' 'write p99, ms' \
    '^(\([0-9]{3,}\) ){2}.*timeout sets this value'
expect_row "nor has the fraction in time" 'isolate, leader' 'within 50 ms, %' '^[^<]*timeout sets this value'
compare failover.lua --targets raft:clients=3,epaxos
expect_none "no command sets what a target overrides" "$(grep 'set clients=[0-9]\{2\}' out.txt || true)"

cat >regions.lua <<'LUA'
local names = { "a", "b", "far" }
return {
  nodes = 3, time = 10, min_ops = 10, cluster = { election_timeout = 1 },
  workload = register { clients = 90, rate = 30, keys = 1000, mix = { write = 1 } },
  network = { regions = { names = names, placement = names,
    rtt = { { 0.001, 0.02, 0.1 }, { 0.02, 0.001, 0.1 }, { 0.1, 0.1, 0.001 } } } },
}
LUA
compare regions.lua
expect_same "each region has a block" "$(blocks)" "no fault$(printf '|whole run, clients in %s' a b far)"
expect_none "without faults, availability is not mentioned" "$(grep availab out.txt || true)"
expect_row "the leader's region stands beside the winner" 'no fault' 'write p50, ms' '< .*leader of raft was in .*far'
follow "with the leader"
expect_says "and moves only the leader that exists" "$(unwrapped)" 'leader of raft was in [ab]\..*not apply to epaxos'
compare regions.lua --targets raft,epaxos:leader=a --seeds 1
expect_status "a leader that is asked of one target is not dropped" 1

cat >steady.lua <<'LUA'
return { nodes = 3, time = 3, min_ops = 1, workload = register { rate = 100, keys = 1000, mix = { write = 1 } } }
LUA
compare steady.lua --targets raft:election_timeout=2.2,epaxos --time 30 --set clients=600
expect_says "a slow start stands beside the winner" "$(unwrapped)" 'epaxos answers over 2 s earlier than raft'
run compare steady.lua --targets raft --seeds 1 --sweep rate=100,200 --time 1
expect_says "a sweep says when it has no time for a late start" "$(unwrapped)" 'too short.* Use --time 2 or more'
run compare steady.lua --targets raft --seeds 1 --sweep rate=10000,30000 --time 2 --json
expect_same "with that time, the first election is in no p99" "$(jq -c '[.points[].targets[].figures[]
    | select(.metric == "latency_p99" and .operation == null).median < 20] + .knees' out.txt)" '[true,true]'

if command -v gnuplot >/dev/null; then
    echo 'param("site", "") return { nodes = 1, time = 2, min_ops = 1, workload = register { rate = 20 } }' >names.lua
    run compare names.lua --targets raft --seeds 1 --sweep site=Zürich,東京 --out names
    expect_same "a plot has the names as typed" \
        "$(grep -o 'Zürich\|東京' names/sweep_throughput.svg | xargs)" 'Zürich 東京'
else
    skip "a plot has the names as typed: gnuplot is not installed"
fi

compare overload
expect_row "overload has a winner, for its clients" surge 'goodput, ops/s' '^[0-9.]+ [0-9.]+ < .* clients \(1000\)'
[ "${1:-}" = all ] || finish

compare overload --set clients=50
expect_row "a few clients hide a surge" surge 'goodput, ops/s' '^[^<]*too few were free'
follow "with clients"
expect_row "but not the advised number" surge 'goodput, ops/s' '^[0-9.]+ [0-9]+ <'

compare geo-5
expect_row "geo-5 has a winner" 'no fault' 'write p50, ms' '^[0-9.]+ [0-9.]+ <'
follow "with clients"
expect_row "and with a rate, one for the p99" 'no fault' 'write p99, ms' '^[0-9.]+ [0-9.]+ <'

compare steady.lua
expect_none "a rate is not ranked as throughput" "$(row 'no fault' 'throughput, ops/s')"
compare steady.lua --set rate=0 --set clients=4
expect_row "nor is a number of clients" 'no fault' 'throughput, ops/s' "^[^<]*No winner: the clients' rate or number"
follow "the highest throughputs"
expect_says "and finds the limits" "$(unwrapped)" 'raft: .* limited by a CPU'

if ! command -v etcd >/dev/null; then
    skip "targets get equal timeouts: etcd is not installed"
elif can "targets get equal timeouts" programs; then
    timeouts() { # OPTIONS...
        run compare steady.lua --targets raft,etcd --seeds 1 --time 1 --json "$@"
        jq -r '[.all_valid, .targets[].runs[].settings.client_timeout] | join(", ")' out.txt
    }
    expect_same "targets get equal timeouts" "$(timeouts)" 'true, 1 s, 1 s'
    expect_same "try_timeout sets both" "$(timeouts --set try_timeout=0.5)" 'true, 0.5 s, 0.5 s'
    expect_same "a user's timeout stays" "$(timeouts --set timeout=3)" 'true, 1 s, 3 s'
    expect_says "each has the name that --set takes" "$(unwrapped)" \
        'try_timeout is 1 s for raft. .* timeout is 3 s for etcd'

    compare failover.lua --targets raft,etcd --time 6 --set rate=30
    follow "with clients"
    expect_row "and ranks etcd" 'kill, leader' 'within 50 ms, %' '^[0-9.]+ < [0-9.]+'
fi
finish
