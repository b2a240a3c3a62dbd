#!/usr/bin/env bash
# `swarm` and `partition.ring` inject faults into a target that reports no leader.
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

sed 's/doc = "a test",/& status = function() return { applied = 1 } end,/' store.lua >indices.lua
sed 's/time = 2/time = 6/' s.lua >long.lua
run run long.lua --target ./indices.lua --seed 1 --no-report
expect_says "nor for ever, if status names no role" "$out" '^  faults +valid +[1-9] fault'

PATH=/usr/bin:$PATH
command -v python3 >/dev/null || { skip "python3 is not installed" && finish; }
echo 'return maelstrom.scenario { time = 3, workload = maelstrom.g_set { nodes = 3, rate = 20, converge = 2 },
  checks = { check "g-set" }, nemesis = function(c) sleep(1) c:during(partition.ring(), 1) end }' >ring.lua
run run ring.lua --target "$tree/tests/maelstrom/node.py:workload=g-set" --set nodes=3 --seed 1 --no-report
expect_said "a ring of three node programs begins at once" 0 '^  faults +valid +1 fault'
finish
