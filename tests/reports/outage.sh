#!/usr/bin/env bash
# The terminal and the page describe each failed liveness check, and outage.py computes the same from the stored run.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

read_page() { page=$(sed 's/<[^>]*>/ /g' store/*/report.html | tr -s ' \n' ' '); }
outage() { # WHAT HEADLINE ARGUMENTS...
    rm -rf store
    "$harrow" run "${@:3}" --json >result.json 2>terminal.txt || true
    read_page
    expect_says "$1: the headline says what went wrong" "$(grep -o '<h1>.*</h1>' store/*/report.html)" "$2"
    if [ -e "$(echo store/*/explanation.json)" ]; then run replay last; fi
    run show last
    expect_none "$1: each statement agrees with the stored run" \
        "$(python3 "$tree/tests/reports/outage.py" result.json terminal.txt out.txt 2>&1)"
}
planted() { outage "$1" "$2" "$tree/tests/targets/protocols/planted/$1.lua" --mutant "$1"; }
scenario() { echo "return { nodes = 3, time = 6, min_ops = 1, workload = register { clients = 50, rate = 20 }, $1 }"; }

scenario 'checks = { available { within = 1, during = true } }, nemesis = timeline {
    { "pause", at = 1, lasts = 0.1, nodes = { 3 } }, { "power", at = 2, lasts = 2, nodes = { 1, 2 } } }' >power.lua
outage "no majority" 'No (request|read|write) was served from' power.lua --seed 1
run explain last -j 1 --for 0.1
expect_says "explain begins with the outage" "${out%%$'\n'*}" '^No (request|read|write) was served from'
expect_none "and leaves the nodes to --verbose" "$(grep 'applied index' out.txt || true)"
run explain last -j 1 --for 2 --verbose
expect_said "explain shows the wait" 0 'passed the limit at 3\.' 'visible at 3\.' 'n3: .*applied index'
if ! says "$out" 'It stopped early'; then
    expect_said "and which faults it needs" 0 '^  yes .*lost power' '^  no .*paused'
fi
expect_none "and no healthy steps" "$(grep 'closest causes' out.txt || true)"
read_page
expect_says "the page then has the faults, too" "$page" 'applied index.*Which faults the failure needs'

scenario 'checks = { available { within = 1 } }, settle = 2,
    nemesis = function(c) sleep(1) c:during(process.kill(c:leader()), 1) end' >failover.lua
outage "no writes" 'No write was served from' failover.lua --seed 1 --mutant raft/no-writes-after-failover
expect_says "the page shows a leader that refuses writes" "$page" 'leader in term 2 for [^;]* read; refused or f'

planted raft/one-node-refuses-writes 'The cluster did not recover for'
expect_says "the page shows the node that refuses" "$page" 'n2 request [-a-z0-9 ]* → answer busy'
planted raft/transfer-never-ends 'The cluster did not recover for'
expect_says "the page begins where writes stopped" "$page" 'served at 0\.9.*n2 leader[^;]*; refused or failed'
planted raft/follower-never-catches-up 'n5 did not catch up for'
expect_says "the page shows the follower's refusals" "$page" 'n5 append term=[^?]* no [0-9]+ to n'
planted raft/election-livelock 'was served by the healthy majority from'
expect_says "the page shows elections with votes" "$page" 'candidate in [0-9]+ terms.* vote term=[0-9]+ yes'

scenario 'checks = { new_leader { within = 1 } }, nemesis = function(c)
    sleep(1) c:during(partition.majority_minority { leader = "minority" }, 3) end' >leader.lua
outage "no leader" 'A healthy majority had no leader for' leader.lua --seed 1 --mutant raft/election-livelock

scenario 'checks = { progress { f = "write", within = 2, when = function(op) return op.invoked < 1 end } }' >stuck.lua
outage "no progress" 'No write made progress for' stuck.lua --seed 1

cat >surge.lua <<'END'
return { nodes = 3, time = 14, min_ops = 1, settle = 60, cluster = { apply_cost = 0.01 }, client = { timeout = 1 },
  workload = register { clients = 1000, rate = 30, keys = 100, mix = { write = 1 } },
  surge = { from = 5, to = 7, factor = 20 }, checks = { throughput_recovers { within = 2 } } }
END
outage "a collapse" 'throughput was back 2 s after' surge.lua --seed 1 --mutant store/no-admission
expect_says "it begins with the surge" "$page" 'The disturbance began at 5\.000 s'

cat >broken.lua <<'END'
return { doc = "a test",
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end,
  open = function() return {} end,
  operations = { read = function() return ok(nil) end, write = function() return fail("<b>read-only</b>") end },
}
END
scenario 'checks = { available { within = 1 } }, settle = 2' >calm.lua
if can "an outage of a third-party system" programs; then
    outage "a third-party system" 'No write was served from 0' calm.lua --target ./broken.lua --seed 1
    expect_says "the page has its error, as text" "$page" 'such as “&lt;b&gt;read-only'
fi

finish
