#!/usr/bin/env bash
# For real programs, --write has a budget of CPU time, so it can measure a rare failure of a cheap system.
#
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"
can "tests of real programs" 'local|programs' || finish

cat >idle.lua <<'LUA'
return { doc = "a test", open = function() return true end, ready = function() return true end,
  node = function() return { argv = { "sleep", "1000" } } end, operations = { read = function() return ok(nil) end } }
LUA
cat >rare.lua <<'LUA'
local turns = {}
for i = 1, 41 do turns[i] = i end
local turn = in_turn(turns)
return { nodes = 1, time = 0.5, min_ops = 1, workload = register { rate = 20, mix = { read = 1 } },
  checks = { check("rare", function() return turn > 1 end) } }
LUA
run run rare.lua --target ./idle.lua --seed 1 --no-report
run shrink last --write test.lua --no-report --json
expect_says "--write states its budget" "$err" '10 minutes of CPU time'
expect_json "it measures until it knows the rate, and the test has enough seeds" 0 \
    '.test | .weak == false and .failed >= 10 and pow(40 / 41; .seeds) < 0.01'
finish
