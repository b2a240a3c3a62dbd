#!/usr/bin/env bash
# The checks of service (docs/reference/checks.md) in whole runs: each holds where it should and fails where it should,
# on Raft and on simulated etcd. Also the planted liveness bugs, expect(), and what checks in Lua see of leaders and
# sides.
# Tier: ci
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# judge TARGET FIELDS [ARGUMENT...]: runs a small scenario with these further fields.
judge() {
    echo "return { nodes = 3, time = 16, min_ops = 20, workload = register { rate = 30, clients = 30 }, $2 }" >s.lua
    run run s.lua --target "$1" --seed 1 --no-report "${@:3}"
}
# expect_check WHAT CHECK VERDICT [PATTERN]: of the last run.
expect_check() { expect_says "$1" "$out$err" "^  $2 +$3 +.*${4:-}"; }
once() { echo "nemesis = every { fault = $1, min = 3, max = 3, duration = 9, times = 1 }"; }

has_etcd() {
    command -v etcd >/dev/null && "$harrow" run calm --target etcd --time 0.1 --set nodes=1 --no-report >probe.txt 2>&1
    grep -qs '^verdict' probe.txt
}

# Each run has every check twice: with a limit that the system keeps, and with one that it cannot keep.
chaos_actions() { # target
    judge "$1" "$(once 'process.kill("leader")'), checks = { new_leader { within = 8 }, new_leader { within = 0.1 },
        stable_leader { per_fault = 5 }, stable_leader { elections = 0 },
        throughput { at_least = 20, when = 'before' }, throughput { at_least = 60, when = 'after' },
        success { when = 'before' }, latency { p99 = 0.2, when = 'before' }, latency { p99 = 0.2, when = 'during' } }"
    expect_check "$1: a new leader comes in time" new_leader valid '1 new leader'
    expect_check "$1: a new leader comes too late" \
        new_leader invalid 'from 3\.[0-9]+ s on, a healthy majority had no leader'
    expect_check "$1: an election is allowed for each fault" stable_leader valid
    expect_check "$1: an election is one too many" stable_leader invalid 'exceeded at [34]\.'
    expect_check "$1: the throughput suffices before the fault" throughput valid 'before the first fault'
    expect_check "$1: the load is too low for the other limit" throughput unknown 'after faults.*offered only'
    expect_check "$1: every request is served before the fault" success valid
    expect_check "$1: the latency is low before the fault" latency valid 'before the first fault'
    expect_check "$1: the latency is high during the fault" latency invalid 'during faults'
    expect_status "$1: a failed check of service makes the run invalid" 1

    judge "$1" "client = { pinned = 'side' }, $(once 'partition.one("leader")'), checks = { majority_serves {},
        majority_serves { within = 0.1 }, minority_refuses {}, success { when = 'during' } }"
    expect_check "$1: the majority serves" majority_serves valid 'served writes in 1 of 1 period'
    expect_check "$1: the majority does not serve at once" \
        majority_serves invalid 'the healthy majority \(n. n.\) served no'
    expect_check "$1: the minority is asked, and acknowledges nothing" minority_refuses valid 'asked for [0-9]+ writes'
    expect_check "$1: the requests to the minority are not served" success invalid

    judge "$1" "$(once 'network.delay { nodes = "follower", by = 0.4, jitter = 0 }'), checks = {
        lag { entries = 100 }, lag { entries = 2 }, catches_up { within = 3 }, majority_serves {} }"
    expect_check "$1: a delayed follower stays close" lag valid
    expect_check "$1: a delayed follower lags" lag invalid 'n. was [0-9]+ entries behind'
    expect_check "$1: a delayed follower catches up" catches_up valid
    expect_check "$1: the others go on" majority_serves valid

    # A follower that is killed is back only when it is ready. By then, etcd has caught up as far as harrow can see.
    judge "$1" "$(once 'partition.one("follower")'), network = { latency = 0.08 },
        checks = { catches_up { within = 0.05 } }"
    expect_check "$1: a follower takes too long to catch up" catches_up invalid 'had no fault, but was still at index'
}

chaos_actions raft
if has_etcd; then chaos_actions etcd; else skip "checks of service on etcd: it cannot run in simulated time here"; fi

judge multipaxos "client = { pinned = 'side' }, $(once 'partition.one("leader")'), checks = { minority_refuses {} }" \
    --mutant multipaxos/small-quorum --no-invariants
expect_check "a minority that acknowledges a write is found" minority_refuses invalid 'n. acknowledged a write at'

judge raft "$(once 'partition.one("follower")'), checks = { minority_refuses {}, new_leader {} }"
expect_check "a side that got no request is unknown" minority_refuses unknown 'no write was sent to a minority'
expect_check "a leader that was never lost is unknown" new_leader unknown 'no leader was replaced'
judge raft "$(once 'process.kill("majority")'), checks = { majority_serves {} }"
expect_check "without a healthy majority there is nothing to check" \
    majority_serves unknown 'no fault left a healthy majority'
judge raft "checks = { majority_serves {} }"
expect_check "nor is there without a fault" majority_serves unknown 'no fault happened'
judge raft "$(once 'process.kill("all")'), checks = { throughput { at_least = 300, when = 'after' } }"
expect_check "a backlog that does not count is named" throughput unknown 'left out: [0-9]+ operations .a backlog'
judge raft "checks = { throughput { at_least = 1, from = 5, to = 12 } }" --verbose
served=$(sed -nE 's/^  throughput .*\(([0-9]+) in 7.0 s.*/\1/p' <<<"$out")
for offset in -1e-5 +1e-5; do
    judge raft "checks = { throughput { at_least = $served / 7 $offset, from = 5, to = 12 } }" --verbose
    expect_same "rounding keeps a rate on its side of a minimum that is $offset away" "${offset:0:1}" \
        "$(awk -F 'minimum is ' '/^  throughput/ {split($1, w, " "); print w[3] < $2 + 0 ? "+" : "-"}' <<<"$out")"
done
judge epaxos "$(once 'process.kill("leader")'), checks = { new_leader {} }"
expect_check "a protocol without a leader says so" new_leader valid 'not checked: this protocol has no leader'
judge raft "checks = { latency { p99 = 1, when = 'during' }, throughput { at_least = 1, when = 'after' } }"
expect_check "there is no latency during faults without a fault" latency unknown
expect_check "there is no throughput after faults without a fault" throughput unknown
judge raft "checks = { lag {} }"
expect_says "a missing limit is refused" "$err" 's.lua:1: lag: the limit is missing'

run run slow-follower --set nodes=2 --seed 1 --no-report
expect_check "slow-follower notices that two nodes wait for each other" latency invalid
run run slow-follower --target chain --seed 1 --time 8 --no-report
expect_check "slow-follower says when it does not check the latency" latency valid "not checked"

# At this rate, some requests are under way whenever a fault begins.
judge raft "nemesis = every { fault = process.pause('all'), min = 3, max = 3, duration = 6, times = 1 },
    checks = { latency { max = 0.1, when = 'before' }, success { when = 'before' } }" --set rate=2000 --time 10
expect_check "a fault does not add to the latency before it" latency valid
expect_check "nor to the failures" success valid 'still open when a fault began'
judge raft "$(once 'clock.skew("all", { offset = 1 })'), checks = { majority_serves {} }"
expect_check "the time with wrong clocks is named" majority_serves unknown '9\.0 s in which .* wrong clock'
judge raft "nemesis = function(c) sleep(2) c:start(process.destroy(1)) c:start(process.destroy(2)) end"
expect_says "a node that is not destroyed is named" "$out$err" 'process.destroy spared a node'

run run region-loss --target chain --seed 9 --set clients=1 --no-report
expect_check "a client that is cut off proves no outage" available valid
run run region-loss --target chain --seed 9 --set clients=1 --set extra_reads=false --no-report
expect_check "not even without last calls" available unknown 'made no last calls'

# The planted liveness bugs.
run run leader-kill --seed 1 --mutant raft/no-writes-after-failover --no-report
expect_check "reads do not hide that writes have stopped" available invalid 'served no write'
expect_check "writes are tried again after the faults" recovers invalid 'no write succeeds through n1'
run run calm --seed 1 --mutant raft/one-node-refuses-writes --no-report
expect_check "writes are tried through every node" recovers invalid 'no write succeeds through n2'
run run region-loss --seed 1 --mutant raft/follower-never-catches-up --no-report --no-invariants
expect_check "a follower that never catches up is found" catches_up invalid
run run majority-split --seed 1 --mutant raft/election-livelock --no-report
expect_check "a livelock of the majority is found" majority_serves invalid

judge raft "checks = { check('own', function(history)
    for op in history:ops() do if not op.key:find('^k') then return false, op.key end end
    return true, #history .. ' operations' end) }" --json
expect_says "probes are not in the history" "$out" '"verdict": "valid"'

judge epaxos "clients = 1100, nemesis = function(cluster) sleep(9) cluster:kill('all') end" --set rate=400
expect_check "more than 1,024 clients do not use up the sessions" recovers valid 'every node serves'

judge raft "nemesis = function(cluster)
    local leader = cluster:await_leader()
    expect('a leader leads', cluster:status(leader).role == 'leader')
    expect('something is committed', function() return cluster:status(leader).commit_index > 20 end, 5)
end"
expect_check "expectations that hold" expectations valid '2 held'
expect_status "a nemesis may only watch" 0
echo "return { time = 10, nodes = 3, min_ops = 1, workload = register {}, nemesis = function(cluster)
    cluster:await_leader()
    cluster:kill('majority')
    sleep(2)
    expect('there is a leader', function() return cluster:leader() end, 2)
end }" >s.lua
run run s.lua --seed 1
expect_status "a failed expectation makes the run invalid" 1
expect_check "a failed expectation names its line" expectations invalid \
    's.lua:5: .* within 2 s, but not true: there is a leader'
expect "a failed expectation has a report" grep -qs 'there is a leader' store/s-*/report.html
judge raft "nemesis = function(cluster) cluster:kill(1) sleep(100) expect('late', true) end"
expect_check "an expectation that was never reached is unknown" expectations unknown
judge raft "nemesis = function(cluster) expect('early', true) sleep(100) cluster:kill(1) end"
expect_check "an expectation does not excuse a fault that never came" faults unknown 'started no fault'
judge raft "nemesis = function() expect(true, 'text') end"
expect_says "expect explains its arguments" "$err" 'write a text and a condition'
judge raft "nemesis = function() assert(false) end"
expect_says "assert points to expect" "$err" 'write expect'

judge raft "nemesis = function(cluster) sleep(2) cluster:transfer(cluster:followers()[1]) end"
expect_check "a transfer is a fault" faults valid '1 fault of 1 kind'

judge raft "$(once 'partition.one("leader")'), checks = { check('own', function(history)
    local leaders, fault = history:leaders(), history:faults()[1]
    local first, second, alone = leaders[1], leaders[2]
    for _, side in ipairs(fault.sides) do alone = #side == 1 and side[1] or alone end
    local roles = history:roles()
    return alone == first.node and second.node ~= alone and second.term > first.term and first.ended > 3
        and not second.ended and #history:sides(1) == 1 and #history:sides(5) == 2 and roles[#roles].term == second.term
end) }"
expect_check "checks in Lua see leaders, terms and sides" own valid

finish
