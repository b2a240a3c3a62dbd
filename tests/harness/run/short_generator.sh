#!/usr/bin/env bash
# The faults go on if the generator ends before the scenario's time.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

try() { # MORE FIELDS
    cat >s.lua <<END
return { nodes = 3, time = 12, min_ops = 5, $1,
  workload = generator { clients = 2, final = { f = "read", key = "x" },
    gen.time_limit(3, gen.rate(50, function() return { f = "write", key = "x", value = random(1000) } end)) } }
END
    run run s.lua --seed 1 --no-report --json
}
# The last number is the second in which the run has ended, after its recovery.
result() { jq -r '"\(.verdict) \(.faults) \(.virtual_seconds | floor)"' out.txt; }
late='nemesis = function(c) sleep(1) c:during(partition.isolate("follower"), 1)
  sleep(3) c:during(process.kill(1), 2) end'

try "$late"
expect_says "a fault begins after the generator, and the run ends with the nemesis" "$(result)" '^valid 2 [78]$'
try 'nemesis = function(c) sleep(1) c:kill(1) end'
expect_says "an open fault lasts until the time is over" "$(result)" '^valid 1 1[23]$'
try 'nemesis = every { min = 1, max = 1, duration = 1, fault = process.pause(1) }'
expect_says "so does an endless nemesis" "$(result)" '^valid [5-9] 1[23]$'
try 'checks = { linearizable() }'
expect_says "without faults, the run ends with the generator" "$(result)" '^valid 0 [34]$'

try "$late, checks = { throughput { at_least = 40 }, success { at_least = 0.5 }, available { within = 5 } }"
expect_status "the time without clients lowers no rate" 0
expect_same_again "nor in the stored run"
try "$late, checks = { latency { p99 = 0.00001 } }"
expect_status "a limit that is missed is still invalid" 1
finish
