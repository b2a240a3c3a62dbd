#!/usr/bin/env bash
# A nemesis that passes nil for a node gets a warning, which names await_leader.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

try() { # the code of a nemesis, which runs before the first election
    printf 'return { time = 1.5, min_ops = 1, workload = register { rate = 20 }, nemesis = function(c)\n%s\nend }\n' \
        "$1" >nil.lua
    run run nil.lua --seed 1 --no-report
}
warns() { # CODE PATTERN
    try "$1"
    expect_run "$1 warns" '[02]' "nil.lua:2: $2.*cluster:await_leader\(\) waits"
}
# shellcheck disable=SC2317
is_silent() { [ "$status" -le 2 ] && ! says "$out$err" await_leader; }

warns 'c:isolate(c:leader())' 'cluster:isolate: got nil for a node, and selects a random node'
warns 'local l = c:leader() sleep(1) c:kill(l, {})' 'cluster:kill: got nil'
warns 'every { min = 0, max = 0.01, fault = function() return process.pause(c:leader()) end }(c)' \
    'process.pause: got nil'
warns 'c:start(partition.one_way(1, c:leader()))' 'partition.one_way: got nil'
warns 'c:kill(1) c:start_node(c:leader())' 'cluster:start_node: .* selects all nodes'
warns 'c:kill(choose(c:without(c:await_leader(0))))' 'cluster:without: .* selects no node'
warns 'c:start(network.delay { nodes = c:leader() })' 'network.delay: if nodes, from or to is nil'
warns 'c:start(network.slow_link { to = c:leader() })' 'network.slow_link: if nodes, from or to is nil'
warns 'local l = c:leader() c:start(network.delay { from = 2, to = l })' 'network.delay: if nodes, from or to is nil'
warns 'c:start(process.kill { 1, c:leader(), 2 })' 'harrow ignores the nodes after nil'
try $'for _ = 1, 2 do c:resume(nil) end\nc:start_node(nil)'
expect "each place is named once" \
    [ "$(grep -Eo 'nil.lua:[0-9]+|await_leader' <<<"$out" | xargs)" = 'nil.lua:2 await_leader nil.lua:3' ]
try "$(printf 'c:resume(nil)\n%.0s' {1..30})"
expect_run "the result says if there are too many" '[02]' 'nil.lua:9: ' 'there are more such warnings'
try 'c:resume(nil)'
run test nil.lua --seeds 1..2 --json
expect_json "a suite passes the warning on, once" 2 '[.notes[].text | startswith("nil.lua:2: ")] == [true]'
for code in 'c:transfer(c:leader())' 'c:isolate { c:leader() }' 'c:start(process.kill { c:leader(), 2 })'; do
    try "$code"
    expect_run "the error of $code names the cure" 254 'nil.lua:2: .*await_leader'
done
for code in 'c:isolate()' 'c:isolate(c:await_leader())' 'c:start(process.kill())' 'c:kill(1, nil)' \
    'c:followers() c:start(network.loss {})' 'c:leader() sleep(0.1) c:start(network.loss {})' \
    'c:start(network.delay { from = c:leader() or 2 })' 'c:start(network.slow_link { to = c:leader() or 2 })' \
    'local l = c:leader() c:start(network.loss { to = "all" })' 'c:leader() c:start(network.loss {})' \
    'c:leader() spawn(function(d) d:start(network.loss {}) end)'; do
    try "$code"
    expect "$code is no mistake" is_silent
done
finish
