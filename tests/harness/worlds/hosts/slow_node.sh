#!/usr/bin/env bash
# In simulated time, `process.slow` lets a third-party node run only for its fraction of the time.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

can "a slow node in simulated time" 'local|programs' || finish

cat >ticker.lua <<'END'
local program = [[
import itertools, time
start = time.monotonic()
for second in itertools.count(1):
    ticks = 0
    while time.monotonic() < start + second:
        time.sleep(0.001)
        ticks += 1
    print("second", second, "ticks", ticks, flush=True)
]]
return { doc = "counts the milliseconds in which it runs", services = {
  ticker = { command = { "python3", "-c", program }, count = 2 },
} }
END
echo 'return { time = 7,
  nemesis = function(cluster) sleep(2) cluster:during(process.slow(1, { percent = 25 }), 3) end }' >slow.lua
run run slow.lua --target ./ticker.lua --seed 1 --no-report
expect_said "the fault takes effect" 0 'faults +valid +1 fault of 1 kind'

ticks() { awk -v second="$2" '$2 == second { print $4 }' store/slow-*/"$1"/log; } # NODE SECOND
expect "the slow node runs for a quarter of the time" between "$(ticks ticker-1 4)" 230 270
expect "the other node runs all the time" between "$(ticks ticker-2 4)" 950 1001
expect "after the fault, so does the first" between "$(ticks ticker-1 7)" 950 1001
finish
