#!/usr/bin/env bash
# A comparison answers the scenario's question, ranks no value that the clients decided, and advises commands that work.
# Tier: ci
# Tier: weekly includes-lower all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

said() { tr -s ' \n' ' ' <out.txt; }
first_rows() { sed -n '/^runs /,$p' out.txt | sed -n "2,$(($1 + 1))s/, [^ ]*  .*//p" | paste -sd '|'; }
compare() { run compare "$1" --targets raft,epaxos --seeds 1..4 "${@:2}"; }
follow() { # PURPOSE: runs the command that the last comparison has advised
    local words
    read -ra words <<<"$(sed -n "/^To compare $1/{n;p}" out.txt | xargs)"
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
expect_same "with faults, the table begins with each kind" "$(first_rows 4)" \
    'isolate: served in time|isolate: longest outage|kill: served in time|kill: longest outage'
expect_says "the threshold is stated" "$out" '^An answer is late.* after 50 ms'
# The isolated node has 7 clients, which is less than 1 % of the requests.
expect_says "a p99 that stuck clients have lowered is marked" "$out" '^latency p99, ms +[0-9]+~ +[0-9.]+~$'
expect_says "few clients give no winner under faults" "$out" '^No target is ranked under these faults.* few clients'
expect_says "a difference from the paper stands beside the winner" "$(said)" \
    'raft has the lowest median latency of writes\. Unlike its paper, epaxos syncs twice'
expect_says "so do its late requests" "$(said)" 'But over the whole run, epaxos serves more requests in time than raft'
follow "with clients"
expect_says "and gives an answer" "$out" '^epaxos has the highest fraction served in time under isolate and kill'
compare failover.lua --set clients=300
expect_says "with enough clients, the p99 of epaxos shows their timeout" "$out" '^latency p99, ms .* [0-9]{3,}\^$'
expect_none "which gives no winner" "$(grep 'has the \(lowest p99\|highest.*isolate\)' out.txt || true)"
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
expect_same "with regions, the table begins with their latencies" "$(first_rows 3)" \
    'latency in a p50|latency in b p50|latency in far p50'
expect_none "without faults, availability is not mentioned" "$(grep availab out.txt || true)"
# The median client needs one round trip to the leader, which needs one to its nearest node.
expect_says "the leader's region stands beside the winner" "$(said)" \
    'gives raft 4[0-9.]+ ms in [ab].* 20[0-9] ms in far'
follow "with the leader"
expect_says "and moves only the leader that exists" "$(said)" 'the leader of raft in [ab]\..*not apply to epaxos'
compare regions.lua --targets raft,epaxos:leader=a --seeds 1
expect_status "a leader that is asked of one target is not dropped" 1

cat >steady.lua <<'LUA'
return { nodes = 3, time = 3, min_ops = 1, workload = register { rate = 100, keys = 1000, mix = { write = 1 } } }
LUA
compare steady.lua --targets raft:election_timeout=2.2,epaxos --time 30 --set clients=600
expect_says "a slow start stands beside the winner" "$(said)" 'epaxos answers over 2 s earlier than raft'
run compare steady.lua --targets raft --seeds 1 --sweep rate=100,200 --time 1
expect_says "a sweep says when it has no time for a late start" "$out" '^The runs are too short.* Use --time 2 or more'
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
expect_same "with a surge, the table begins with it" "$(first_rows 2)" 'goodput during a surge|recovery after a surge'
expect_says "overload has a winner, for its clients" "$out" '^epaxos has the highest goodput.* clients \(1000\)'
[ "${1:-}" = all ] || finish

compare overload --set clients=50
expect_says "a few clients hide a surge" "$out" '^No target is ranked under this surge'
follow "with clients"
expect_says "but not the advised number" "$out" '^epaxos has the highest goodput'

compare geo-5
expect_says "geo-5 has a winner" "$out" '^epaxos has the lowest median latency of writes'
follow "with clients"
expect_says "and with a rate, one for the p99" "$out" '^epaxos has the lowest p99'

compare steady.lua
expect_says "a rate is not ranked as throughput" "$out" "^Not ranked, because the clients' rate.*: throughput"
follow "the highest throughputs"
expect_says "and finds the limits" "$(said)" 'raft: .* limited by a CPU'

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
    expect_says "each has the name that --set takes" "$(said)" \
        'try_timeout. is 1 s for raft. .* .timeout. is 3 s for etcd'

    compare failover.lua --targets raft,etcd --time 6 --set rate=30
    follow "with clients"
    expect_says "and ranks etcd" "$out" '^raft has the highest fraction served in time under kill'
fi
finish
