#!/usr/bin/env bash
# A run's folder replays and shrinks without the original target file. The warnings about that file reach the results.
#
# Tier: check
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "a target file in simulated time" programs || finish

cat >gone.lua <<'END'
local function yes() return true end
return {
  doc = "reads what nobody wrote", settings = { version = { "old", "new" } },
  node = function() return { argv = { "sleep", "1000" } } end,
  ready = yes, open = function() return {} end,
  status = function() return { role = "chief" } end,
  operations = { read = function() return ok(123456) end, write = function() return ok() end,
    cas = function() return fail("mismatch") end },
}
END
echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { keys = 1, clients = 1, rate = 10 },
  nemesis = timeline { { "kill", at = 0.3, lasts = 0.2, nodes = 1, settings = "version=new" } } }' >upgrade.lua

expect_warning() {
    run "$@" upgrade.lua --seeds 1..2 --json
    expect "$1 --json has the warning once" [ "$(jq '[.notes[].text | select(test("chief"))] | length' out.txt)" = 1 ]
}
expect_warning hunt --target ./gone.lua --no-shrink --no-report
expect_warning test --target ./gone.lua
expect_warning compare --targets ./gone.lua,./gone.lua:version=new

run run upgrade.lua --target ./gone.lua --seed 1 --out runs
rm gone.lua
folder=$(echo runs/upgrade-*)
run replay "$folder"
expect_said "a change of settings uses the copy, too" 1 'the same as in the stored run'
run shrink "$folder" --write small.lua --runs 10 --no-report --json
expect_says "the command of a shrunk run names the copy" "$(jq -r .replay out.txt)" "--target [^ ]*$folder/target.lua"
run run small.lua --no-report
expect_status "and so does its file" 1
finish
