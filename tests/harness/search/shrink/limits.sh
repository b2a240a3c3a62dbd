#!/usr/bin/env bash
# Shrinking that is cut short by --for or by a signal keeps the smallest run so far.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

# The check needs the whole workload, so shrinking would go on for minutes.
echo 'return { nodes = 3, time = 20, min_ops = 1, workload = register { rate = 100 },
  nemesis = every { min = 0.2, max = 0.4, duration = 0.1, fault = partition.one("follower") },
  checks = { check("planted", function(history) return #history < 1000 end) } }' >long.lua
outcome() { jq -r '"\(.stopped_early) \(.out_of_time) \(.run | type)"' out.txt; }
run run long.lua --seed 1 --no-report --json
original=$(field run <out.txt)

run shrink "$original" --for 0.000001 --write timed.lua --no-report --json
expect_same "--for ends shrinking, and a run is stored" '0 true true string' "$status $(outcome)"
expect_same "runs that never started do not count" 0 "$(field runs <out.txt)"
run run timed.lua --no-report
expect_status "the scenario so far fails" 1

"$harrow" shrink "$original" --write signalled.lua -j 1 --no-report --json >out.txt 2>err.txt </dev/null &
await pgrep -P $!
kill -TERM $!
status=0
wait $! || status=$?
expect_same "so does a signal" '2 true false string' "$status $(outcome)"
run run signalled.lua --no-report
expect_status "and that scenario fails, too" 1
finish
