#!/usr/bin/env bash
# The folder of a failure from CI is enough to replay, explain, shrink and report it, without its store and scenario.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

mkdir job desk
cd job
echo 'return { time = 0.3 }' >sizes.lua
cat >small.lua <<'LUA'
local pause = param("pause", 0.1)
return { nodes = 3, clients = 2, time = 1 + pause + require("sizes").time, workload = register { keys = 1 } }
LUA
run test small.lua --seeds 1 --set pause=0.3 --mutant raft/no-append-fsync --out "my results" --junit junit.xml \
    --summary summary.md
stored=$(echo "my results"/small-*)
expect_says "the suite prints the command for the folder" "$out" "^ +harrow explain '$stored'  #"
expect "so does JUnit" grep -q "harrow replay .*$stored" junit.xml
expect "and the summary" grep -q "harrow replay .*$stored" summary.md
expect_none "the report has numbers as they were typed" "$(grep -Eo '0\.29{9}[0-9]*' "$stored/report.html" || true)"
expect "the report spends no runs on a curve" grep -q '"curve": \[\]' "$stored/explanation.json"
cp -r "$stored" ../desk/renamed
rm "$stored/run.db"
run replay "$stored"
expect_says "a folder of an earlier release replays inside its store" "$out" '^hash .*the same as in the stored run'
expect_refused "a store is not the folder of a run" 'name the directory of one run' replay "./my results"
mv "$stored" ../desk/incomplete
cd ../desk
rm -r ../job

run replay renamed/ --json
expect_says "the folder replays alone, under another name" "$err" '^hash .*the same as in the stored run'
expect_status "with the status of the verdict" 1
expect "the trace goes into the folder" [ -s renamed/trace.txt ]
expect_none "JSON has no digits that mean nothing" "$(grep -E '\.[0-9]*(0{9}|9{9})[0-9]' out.txt || true)"
rm renamed/report.html
run report renamed
expect "report takes a folder" grep -q 'no-append-fsync' renamed/report.html
run report renamed --latency
expect "also for a latency report" [ -s renamed/latency/latency.html ]
run show renamed
expect_says "show takes a folder" "$out" '^verdict +invalid'
run explain renamed --for 0.5
expect_says "explain takes a folder" "$out" '^report +renamed/report.html'
expect "none of these makes a store" [ ! -e store ]
run shrink renamed --runs 20 --no-report
expect "shrink takes a folder" [ -s renamed/shrunk.lua ]
run test . --seeds 1
expect_none "a suite does not take it for a folder of scenarios" "$(grep -h renamed/ out.txt err.txt || true)"
expect_refused "a folder without its run" 'it has no run.db' replay ./incomplete
expect_refused "a folder that is not there" 'cannot open the directory' replay no/such
echo damaged >renamed/run.db
expect_refused "a damaged folder" 'run.db is not a run database' replay renamed
run run calm --seed 1 --time 10 --no-report --out plain
run check plain/calm-*/
expect_said "check takes the folder of a run without a report" 0 '^valid .*linearizable, available'
finish
