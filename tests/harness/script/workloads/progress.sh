#!/usr/bin/env bash
# The `progress` check counts operations with an unknown outcome, except during faults.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "a target with unknown outcomes" 'local|programs' || finish
cat >store.lua <<'END'
return { doc = "a test", ready = function() return true end, open = function() return {} end,
  node = function() return { argv = { "sleep", "1000" } } end,
  operations = { read = function() return ok(nil) end,
    write = function() return os.clock() > 2 and os.clock() < 6 and info("lost") or ok() end } }
END
try() { # OPTIONS OF THE CHECK, MORE FIELDS
    echo "return { nodes = 1, time = 8, min_ops = 1, checks = { progress { f = 'write', $1 } }, ${2:-}
      workload = register { clients = 1, rate = 20, mix = { write = 1 } } }" >s.lua
    run run s.lua --target ./store.lua --seed 1 --no-report
}

try 'within = 3'
expect_says "unknown outcomes are not progress" "$out" '^  progress +invalid'
try 'within = 3, each_process = true'
expect_says "although each begins a new process" "$out" '^  progress +invalid .*of client 1\.'
try 'within = 5'
expect_says "their time is measured" "$out" '^  progress +valid .* was (3\.[89]|4\.[0-2]) s'
try 'within = 3' 'nemesis = function(c) sleep(2) c:during(process.pause(1), 3) end,'
expect_says "but not during a fault" "$out" '^  progress +valid'
finish
