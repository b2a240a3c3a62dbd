#!/usr/bin/env bash
# A surge multiplies the rate of every kind of workload, and stays with the run: in its facts, on its page, and in its
# shrunk scenario. A failure of throughput_recovers shows the load over time.
# Tier: ci
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

cat >s.lua <<'LUA'
local read = gen.repeated { f = "read", key = "x" }
local workloads = {
  c = register { rate = 50, mix = { read = 1 } },
  steady = register { rate = 50, steady = true, mix = { read = 1 } },
  bank = bank { rate = 50 },
  own = gen.rate(50, read),
  closed = gen.stagger(0.1, read),
}
local surges = { { from = 2, to = 4, factor = 4 }, { from = 4, to = 6, factor = 0.2 }, { from = 8, factor = 2 } }
return { nodes = 3, time = 10, min_ops = 1, clients = 50, workload = workloads[param("with", "c")],
  surge = param("surges", true) and surges or nil }
LUA
try() { # NAME=VALUE...
    rm -rf store
    run run s.lua --seed 1 --no-report "${@/#/--set=}"
}
load='ops WHERE NOT final_phase AND op NOT IN (SELECT op FROM extra_reads)'
due() { sqlite3 store/harrow.db "SELECT $1 FROM $load AND intended_ns > $2e9 AND intended_ns <= $3e9"; } # WHAT FROM TO
counts() { for from in 0 2 4 6 8; do due 'count(*)' "$from" $((from + 2)); done | xargs; }
# shellcheck disable=SC2317 # `expect` calls it
is_near() { # COUNTS: each is within four standard deviations of its mean
    awk '{ split("100 400 20 100 200", mean)
        for (i = 1; i <= 5; i++) if (($i - mean[i]) ^ 2 > 16 * mean[i]) exit 1 }' <<<"$1"
}

try with=steady
expect_same "a steady load has exactly the multiplied rates" "100 400 20 100 199" "$(counts)"
for with in bank own c; do
    try with=$with
    expect "the workload '$with' has the multiplied rates" is_near "$(counts)"
done
before=$(due intended_ns 0 2)
try surges=false
expect_same "the requests before the first surge keep their times" "$before" "$(due intended_ns 0 2)"
try with=closed
expect_said "a generator without a rate does not ignore a surge" 2 'not applied: surge .*gen\.rate'

refuses() { # PATTERN SURGE [WORKLOAD]
    printf 'return {\n  workload = %s,\n  surge = %s,\n}\n' "${3:-register {\}}" "$2" >bad.lua
    expect_refused "surge = $2${3:+ with $3} is refused" "bad.lua:3: .*$1" run bad.lua
}
for closed in 'register { think = 1 }' 'bank { rate = 0 }' 'lock {}'; do
    refuses 'this workload has none' '{ from = 1, factor = 2 }' "$closed"
done
refuses 'expected a table' 4
refuses 'expected a table' '{ 5, 15, 4 }'
refuses 'factor is missing' '{ from = 1 }'
refuses 'from is missing' '{ factor = 2 }'
refuses 'out of range' '{ from = 1, factor = 0 }'
refuses 'to must be later' '{ from = 2, to = 2, factor = 2 }'
refuses "did you mean 'factor'" '{ from = 1, facter = 2 }'
refuses 'surge 2 begins before' '{ { from = 1, to = 3, factor = 2 }, { from = 2, factor = 2 } }'
refuses 'more than 1000000' '{ from = 1, factor = 1000 }' 'register { rate = 2000 }'

cat >transfers.lua <<'LUA'
return { nodes = 3, time = 3, min_ops = 1, workload = bank { rate = 20 }, surge = { from = 0, to = 2.5, factor = 1.5 } }
LUA
shrink_into small.lua hunt transfers.lua --mutant store/half-transaction --no-invariants --seeds 1..5 --jobs 1
run run small.lua --mutant store/half-transaction --no-invariants --no-report
expect_said "a run with a surge can be shrunk" 1 '^why +bank'

cat >stuck.lua <<'LUA'
-- From 6 s on, the clients write values that no link carries in time. To the check, that is a collapse.
local function write(ctx) return { f = "write", key = "x", value = ("x"):rep(ctx.time < 6 and 1 or 15000) } end
return { nodes = 1, time = 16, settle = 60, min_ops = 1, clients = 100, client = { timeout = 1, try_timeout = 0.5 },
  network = { bandwidth = 10000 }, workload = gen.rate(20, write), surge = { from = 4, to = 6, factor = 2 },
  checks = { throughput_recovers { within = 3 } } }
LUA
run run stuck.lua --seed 1
expect_said "a lasting loss of throughput is invalid, with a table of the load" 1 \
    '^why +throughput_recovers: 0\.0 of' 'offered +useful +retries' '4 to 6 s .* surge$' \
    '10 to 12 s +[0-9.]+ +0\.0 +[1-9]'
page=$(sed -n 's/^report  *//p' out.txt)
expect "the page names the surge" grep -q '2 times the rate, from 4 s to 6 s' "$page"
expect "and plots the load" grep -q 'data-panel="load"' "$page"
run run stuck.lua --seed 1 --no-report --json
expect_same_again "the stored run is judged alike"
run run stuck.lua --seed 1 --no-report --time 9
expect_said "a run that ends too soon is not exercised" 2 'no disturbance was followed by enough quiet time'
run run stuck.lua --seed 1 --no-report --time 5
expect_said "nor is one that ends during the surge" 2 'surge or fault lasted until the end of the run'
run run stuck.lua --seed 1 --no-report --time 3
expect_said "nor one that ends before it" 2 'the run ended before the surge began'
sed 's/from = 4/from = 3/' stuck.lua >early.lua
run run early.lua --seed 1 --no-report
expect_said "no row of the table mixes the baseline with the surge" 1 '2 to 3 s [0-9. ]+$' '3 to 4 s .* surge$'
finish
