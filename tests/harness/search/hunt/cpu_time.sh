#!/usr/bin/env bash
# A hunt of a third-party system in simulated time says where its CPU time went, and how many seeds a CPU minute buys.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "the CPU time of a hunt" programs || finish

cat >idle.lua <<'END'
local function serve() return ok(nil) end
return { doc = "a store without keys", node = function() return { argv = { "sleep", "1000" } } end,
  ready = function() return true end, open = function() return true end, operations = { read = serve } }
END
echo 'return { nodes = 1, time = 1, min_ops = 1, workload = register { mix = { read = 1 } } }' >reads.lua

run hunt reads.lua --target ./idle.lua --seeds 1..3 -j 2 --no-report --json
expect_json "the time is split" 0 '(.cpu_seconds | map_values(select(. > 0)) | keys) == ["harrow", "sleep in nodes"]'
expect_json "harrow's time includes the kernel's" 0 \
    '0 < .kernel_cpu_seconds and .kernel_cpu_seconds < .cpu_seconds.harrow'
expect_json "the rate counts all seeds" 0 '.seeds_per_cpu_minute * (.cpu_seconds | add) / 60 | . >= 2.9 and . <= 3.1'
run hunt reads.lua --seeds 1..3 --no-report --json
expect_json "a bundled protocol has neither" 0 '.seeds_run == 3 and all(keys[]; contains("cpu_") | not)'
finish
