#!/usr/bin/env bash
# A workload moves on to a new key before a list or set exceeds the 8,192 elements of the bundled store.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

# Writes 9,000 elements. The check lists the keys and lengths of the final reads.
fill() { # WORKLOAD
    cat >full.lua <<END
local function lengths(history)
  local found = {}
  for op in history:ops { status = "fail" } do return false, op.error end
  for op in history:ops { status = "ok", final = true } do
    found[#found + 1] = op.key and op.key .. "=" .. #op.result or op.result[1][2] .. "=" .. #op.result[1][3]
  end
  table.sort(found)
  return true, table.concat(found, " ")
end
return { nodes = 1, time = 4, workload = $1, checks = { check("lengths", lengths) } }
END
    run run full.lua --seed 1 --no-report
}
load='keys = 1, start = 1, steady = true, clients = 50'
fill "append { $load, rate = 3000, mix = { append = 1 } }"
expect_said "a full list is replaced, and both are read in the end" 0 'lengths +valid +k0=8192 k1=80[78]$'
fill "set { $load, rate = 3000, mix = { ['set-add'] = 1 } }"
expect_said "so is a full set" 0 'lengths +valid +k0=8192 k1=80[78]$'
fill "transactions { $load, rate = 700, steps = 16, appends_per_key = 100000 }"
expect_said "so is a list of transactions" 0 'lengths +valid +k0=8192 k1=[0-9]+$'

sed 's/^local clients = 5/local clients = 1/; s/stagger(0.05/stagger(0.001/' "$tree/scenarios/lua-check.lua" >lists.lua
run run lists.lua --seed 1 --no-report --time 20 --set nodes=1 --set sync=0 --set latency=0.0001
expect_said "the scenario lua-check begins another list" 0 'nothing lost +valid +(9|1[0-9])[0-9]{3} acknowledged'
finish
