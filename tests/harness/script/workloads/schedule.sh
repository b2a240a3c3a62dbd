#!/usr/bin/env bash
# The schedule of an open loop, in C and in Lua: it does not depend on the system, loses no request, and gives each
# origin its share. The cases read the run database.
# Tier: ci
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

cat >s.lua <<'LUA'
local read = gen.repeated { f = "read", key = "x" }
local workloads = {
  c = register { rate = 90, mix = { read = 1 } },
  bank = bank { rate = 90 },
  config = config { rate = 90 },
  own = gen.rate(90, read),
  mapped = gen.map(function(op) return { f = op.f, key = "y" } end, gen.rate(90, read)),
  reserved = gen.reserve(3, gen.rate(30, read), gen.rate(60, read)),
  limited = { gen.time_limit(4, gen.rate(90, read)), gen.sleep(10) },
  in_turn = gen.cycle { gen.time_limit(0.3, gen.rate(90, read)), gen.sleep(0.1),
    gen.time_limit(0.2, gen.rate(200, read)) },
  counted = function() return gen.limit(20, gen.rate(90, read)) end,
  bursts = gen.rate(90, gen.cycle { gen.time_limit(0.3, read), gen.sleep(0.1) }),
  sleeping = gen.rate(90, { gen.limit(50, read), gen.sleep(3), read }),
  staggered = gen.stagger(0.01, read),
  held_back = gen.mix { gen.rate(90, read), read },
}
local stall, near = param("stall", 0), { 0.001, 0.001, 0.001 }
local split = param("split", false) and { a = 6, b = 3, c = 1 } or nil
return {
  nodes = 3, time = 8, min_ops = 1, client = { timeout = 1 }, workload = workloads[param("with", "c")],
  network = { regions = { names = { "a", "b", "c" }, placement = { 1, 2, 3 },
    rtt = { near, near, near }, clients = split } },
  nemesis = stall > 0 and function(cluster) sleep(2) cluster:during(process.pause("all"), stall) end or nil,
}
LUA
try() { # NAME=VALUE...
    rm -rf store
    run run s.lua --seed 1 --no-report "${@/#/--set=}"
}
ask() { sqlite3 store/harrow.db "$1"; }
load='ops WHERE NOT final_phase AND op NOT IN (SELECT op FROM extra_reads)'
unsent() { ask 'SELECT coalesce(sum(requests), 0) FROM unsent'; }
due() { echo $(($(ask "SELECT count(*) FROM $load") + $(unsent))); }
# shellcheck disable=SC2317 # expect calls it
between() { [ "$2" -ge "$1" ] && [ "$2" -le "$3" ]; }

for with in c bank own mapped reserved limited; do
    try with=$with
    calm=$(due)
    for stall in 3 10; do
        try with=$with stall=$stall
        expect "$with: a stall of $stall s leaves requests unsent" [ "$(unsent)" -gt 100 ]
        expect "and as many are due as without it ($calm)" [ "$(due)" = "$calm" ]
    done
done
expect "the run records its open loop" [ "$(ask 'SELECT open_loop, closed_loop FROM loads')" = '1|0' ]
try with=staggered stall=3
expect "gen.stagger is a closed loop" [ "$(ask 'SELECT open_loop, closed_loop FROM loads') $(unsent)" = '0|1 0' ]

try stall=3
expect "no request waits for longer than the timeout" \
    [ "$(ask "SELECT max(invoke_ns - intended_ns) < 1e9 FROM $load")" = 1 ]
try stall=10 rate=100000 start=2
expect "half a million requests are counted" between 590000 "$(unsent)" 610000
expect "in few rows" [ "$(ask 'SELECT count(*) FROM unsent')" -lt 2000 ]

for with in c own; do
    try with=$with clients=4
    expect "$with: a region with half of the clients has a third of the rate" \
        between 28 "$(ask "SELECT 100 * sum(process % 4 < 2) / count(*) FROM $load")" 39
    try with=$with split=true
    expect "unless the scenario gives the numbers" \
        between 54 "$(ask "SELECT 100 * sum(process % 10 < 6) / count(*) FROM $load")" 66
    try with=$with clients=900
    expect "spare clients are not used" [ "$(ask "SELECT count(DISTINCT process) FROM $load")" -lt 120 ]
done

for with in in_turn counted bursts; do
    try with=$with stall=2 timeout=5
    expect "$with: a stall longer than a part drops nothing" [ "$(unsent)" = 0 ]
    expect "and requests are due all through it" \
        between 50 "$(ask "SELECT count(*) FROM $load AND intended_ns BETWEEN 3e9 AND 4e9")" 150
done

try with=sleeping
expect "nothing is due while the generator sleeps" [ "$(unsent)" = 0 ]
expect "and the rate goes on afterwards" between 380 "$(due)" 520
try with=held_back
expect_says "a schedule inside gen.mix is refused" "$err" 'gen.rate cannot keep its schedule inside gen.mix'

try with=config rate=10 keys=5
expect "--set reaches the rate of a workload in Lua" between 55 "$(due)" 105
expect "and its keys" [ "$(ask "SELECT min(json_array_length(argument)) FROM $load")" = 5 ]
try with=bank keys=5
expect_says "but not an option that it lacks" "$err" 'set keys: there is no such parameter.* rate'

for change in 'w.checks = { "queue" }' 'w.checks[2] = "queue"'; do
    echo "local w = bank {} $change return { time = 2, min_ops = 1, workload = w }" >s.lua
    try clients=4
    expect_says "--set clients keeps $change" "$out" '^  queue +unknown'
    try rate=10
    expect_says "and --set rate, which would lose it, is refused" "$err" 'set rate: there is no such parameter'
done
run run watch --seed 1 --time 3 --no-report --set clients=5
expect_status "--set clients may leave only the watchers" 2
finish
