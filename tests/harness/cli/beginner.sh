#!/usr/bin/env bash
# What beginners type into a scenario gets a message with the correction, and never the verdict "invalid".
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

while IFS='|' read -r wanted fields pattern; do
    echo "return { time = 9, min_ops = 1, workload = register {}, $fields }" >s.lua
    run run s.lua --seed 1 --no-report --quiet
    expect_says "$fields" "$status ${out//$'\n'/ } $err" "^$wanted .*$pattern"
done <<'END'
254|nodes = "3"|write 3 without quotes
254|client = { pinned = "true" }|pinned must be true, false or "side", not the string
254|network = { latency = "50ms" }|write 0.05
254|network = { latency = 50 }|for 50 milliseconds, write 0.05
2|network = { jitter = 5 }|write 0.005
2|network = { latency = 2 }|write 0.002
2|cluster = { sync = 5 }|write 0.005
254|client = { timeout = 5000 }|for milliseconds, write 5
254|latency = 0.01|write network = \{ latency
254|target = "etcd"|give --target
254|workload = register|call it
254|workload = bank|call it
254|expect = "invalid"|expect = \{ mutant
254|nemesis = partition:halves()|with a dot
254|nemesis = network.loss { p = 20 }|for 20 %, write 0.2
254|nemesis = function(c) c.isolate(1) end|with a colon
254|nemesis = function(c) c:kill("n1") end|write 1,
254|nemesis = function(c) c:sleep(1) end|write sleep\(SECONDS\)
2|cluster = { election_timeout = 300 }|write 0.3 if you meant milliseconds
2|nemesis = network.delay { by = 100 }|write 0.1 if you meant milliseconds
END

verdict_of() { # FIELDS OPTIONS...
    echo "return { time = 9, min_ops = 1, workload = register { keys = 1, rate = 300 }, $1 }" >s.lua
    run run s.lua --seed 1 --no-report "${@:2}"
}
verdict_of 'nodes = 3, network = { latency = 50, regions = { names = { "a", "b" }, placement = { 1, 1, 2 },
    clients = "a", rtt = { { 0.001, 3 }, { 3, 0.001 } } } }'
expect_status "long times are accepted if the cluster works with them" 0
verdict_of 'nemesis = network.delay { by = 100 }, checks = { check("mine", function() return false end) }'
expect_status "a long delay does not excuse a scenario's own check" 1
verdict_of 'cluster = { election_timeout = 11 }' --mutant epaxos/no-tie-break --no-invariants
expect_says "a long timeout does not excuse wrong values" "$out" 'linearizable +invalid'

run run calm --seed 1 --time 6
expect_none "a report has no internal names" "$(grep -o time_ns store/calm-*/report.html || true)"
run --complete hunt --mutant raft/forget
expect "a shell can complete what follows an option" [ "$out" = raft/forget-vote ]
run --complete test --max
expect "and options" [ "$out" = --max-unknown ]
run --complete convert x --to ''
expect "and the choices of an option" [ "$out" = $'jsonl\nedn' ]
run --complete compare calm --targets raft,epa
expect "and the last item of a list" [ "$out" = raft,epaxos ]
run test calm --seed 5 --seeds 1..2
expect_says "of two choices of seeds, the ignored one is named" "$err" 'seeds is ignored'
expect_said "and the other runs" 0 '^1 run of'
expect_refused "a range as one seed" 'use --seeds 1..2' test calm --seed 1..2
run compare calm --target vr --targets raft,zab --seeds 1 --time 5
expect_says "so is a target beside --targets" "$err" 'in one option'
expect_refused "a second --target" 'in one option' compare calm -t raft -t zab
run --complete run calm -w lo
expect "also after its short form" [ "$out" = local ]
finish
