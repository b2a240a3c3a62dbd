#!/usr/bin/env bash
# `swarm` injects faults into a target that cannot report a leader.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

can "a target without a leader" 'local|programs' || finish
cat >store.lua <<'END'
return { doc = "a test", ready = function() return true end, open = function() return {} end,
  node = function() return { argv = { "sleep", "1000" } } end, operations = { read = function() return ok(nil) end } }
END
echo 'return { nodes = 3, time = 2, min_ops = 1, workload = register { rate = 20, mix = { read = 1 } },
  nemesis = swarm { faults = { process.kill("random") }, calm = 0.1, rest = 0.1, duration = 0.2 } }' >s.lua
run run s.lua --target ./store.lua --seed 1 --no-report
expect_says "swarm does not wait for a leader" "$out" '^  faults +valid +[2-9] faults'
finish
