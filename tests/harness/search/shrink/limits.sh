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
run run long.lua --seed 1 --no-report --json
original=$(field run <out.txt)

run shrink "$original" --for 0.000001 --write timed.lua --no-report --json
expect_json "--for ends shrinking, and a run is stored" 0 '.stopped_early and .out_of_time and (.run | length > 0)'
expect_json "runs that never started do not count" 0 '.runs == 0'
run run timed.lua --no-report
expect_status "the scenario so far fails" 1

"$harrow" shrink "$original" --write signalled.lua -j 1 --no-report --json >out.txt 2>err.txt </dev/null &
await pgrep -P $!
kill -TERM $!
status=0
wait $! || status=$?
expect_json "so does a signal" 2 '.stopped_early and .out_of_time == false and (.run | length > 0)'
run run signalled.lua --no-report
expect_status "and that scenario fails, too" 1
finish
