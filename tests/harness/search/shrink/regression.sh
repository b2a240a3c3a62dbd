#!/usr/bin/env bash
# --write saves a regression test with a measured rate, and harrow test compares that rate with today's.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

bug=(--mutant raft/leader-reads-locally)
run_test() { run test "$@" --json; }
unexercised() { echo ".scenarios[0].exercised[] | select(.name == \"$1\").seeds == 0"; } # prints a filter

cat >cut.lua <<'LUA'
return {
  nodes = 5, time = 3, min_ops = 1, client = { pinned = true }, expect = { mutant = "raft/leader-reads-locally" },
  workload = register { keys = 2, clients = 5, rate = 40 },
  nemesis = every { min = 0.8, max = 1, duration = 1, fault = partition.isolate("leader") },
}
LUA
run run cut.lua "${bug[@]}" --seed 1 --no-report --json
original=$(field run <out.txt) cause=$(field cause_id <out.txt)
run shrink "$original" --runs 400 --write one.lua -j 1 --no-report --json
read -r failed tried seeds < <(jq -r '.test | "\(.failed) \(.tried) \(.seeds)"' out.txt)
expect_json "--write keeps to its budget" 0 '.test | .runs <= 400 and .runs >= .tried + ([.forms[].tried] | add)'
expect_json "the seeds miss the bug less than once in a hundred" 0 \
    ".test | .cause_id == \"$cause\" and .weak == false and pow(1 - .failed / .tried; .seeds) < 0.01"
expect "the smallest run is a file of its own" grep -q '^  operations = ' "$(field smallest <out.txt)"
run shrink "$original" --runs 400 --write three.lua -j 3 --no-report
expect "the test does not depend on the number of workers" cmp -s one.lua three.lua

run hunt one.lua "${bug[@]}" --seeds "2000001..$((2000000 + tried))" --keep-going --no-shrink --no-report --json
expect_json "a hunt of the measured seeds finds the rate of the file" 1 ".causes[\"$cause\"].count == $failed"
run run one.lua "${bug[@]}" --no-report --json
expect_json "the seed of the file fails" 1 ".cause_id == \"$cause\""
run run one.lua --no-report
expect_says "one seed that passes is not called a fix" "$out" 'one seed does not show a fix'

for change in election_timeout=0.33 jitter=0.0001 heartbeat=0.045; do
    run_test one.lua "${bug[@]}" --set "$change"
    expect_json "the test still fails with $change" 1 ".scenarios[0] | .seeds == $seeds and
        (.regression | [.failed, .tried] == [$failed, $tried] and .failed_now > 0)"
done
run_test one.lua --junit junit.xml
expect_json "it passes after the fix" 0 ".scenarios[0] | .seeds == $seeds and .regression.failed_now == 0"
expect_same "as one test case" 1 "$(grep -c '<testcase .*name="one.lua"' junit.xml)"
run_test one.lua --seeds 7..8
expect_json "--seeds does not make it shorter" 0 ".scenarios[0].seeds == $seeds"
run_test one.lua --seeds "1..$((seeds + 5))"
expect_json "but it can make it longer" 0 ".scenarios[0].seeds == $seeds + 5"
run_test one.lua --seed 7
expect_json "--seed does not make it shorter either" 0 ".scenarios[0].seeds == $seeds"
run_test one.lua "${bug[@]}" --no-invariants --set reads=log
expect_json "the check that failed must be exercised" 2 "$(unexercised invariants)"
sed 's/expect = .*/regression = { cause = "invariants\/failed", check = "invariants" },/' cut.lua >by-hand.lua
run_test by-hand.lua --without link
expect_json "and a fault must take effect" 2 "$(unexercised 'faults: any fault')"

listed() { # when the only write is sent
    echo "return { regression = { cause = 'invariants/failed', check = 'invariants', seeds = 3 },
      nodes = 3, clients = 1, time = 2, min_ops = 1, client = { timeout = 0.05 }, workload = register { keys = 1 },
      operations = { { at = $1, client = 1, f = 'write', key = 'k0', value = 1 } },
      nemesis = timeline { { 'link', at = 1, cut = true } } }" >listed.lua
    run_test listed.lua
}
listed 1.5
expect_json "a write may fail during a fault" 0 "$(unexercised load)"
expect_says "which the result explains" "$err" 'allowed in a regression test'
listed 0 # before the first election
expect_json "but not before it" 2 "$(unexercised 'load: operations without a fault')"

sed 's/seeds = [0-9]*/seeds = 1000000/' one.lua >long.lua
run test long.lua --for 0.3
expect_said "--for cannot cut its seeds" 2 'before this test had run the 1000000 seeds'

run_test one.lua --mutant raft/no-append-fsync
expect_json "another cause is listed apart, and fails the test" 1 '.scenarios[0].regression | .failed_now == 0 and
    (.other_causes | keys) == ["invariants/violated: durable before acknowledged"]'

# The scenario's own check fails with one seed in 4,999, and needs no fault.
cat >rare.lua <<'LUA'
local limit, turns = param("limit", 1), {}
for i = 1, 4999 do turns[i] = i end
local turn = in_turn(turns)
return { nodes = 3, time = 1, min_ops = 1, workload = register { rate = 20 }, expect = { mutant = "raft/forget-vote" },
  nemesis = every { min = 0.2, max = 0.3, duration = 0.1, fault = process.kill("follower") },
  checks = { check("rare", function() return turn > limit end) } }
LUA
run run rare.lua --seed 1 --no-report
run shrink last --runs 30 --write weak.lua --no-report --json
expect_json "if no form repeats, the test keeps one seed" 0 \
    '.test | .weak and .seeds == 1 and [.forms[].form] == ["the shrunk scenario"]'
expect_says "the file says that it is weak" "$(cat weak.lua)" '^-- This test is weak'
run run weak.lua --no-report --json
expect_json "and so does a run" 1 'any(.notes[]; .id == "scenario/weak-test")'
weak_run=$(field run <out.txt)
run_test weak.lua --seeds 5..6
expect_json "--seeds keeps its seed, and the test expects no failure" 1 '[.scenarios[].regression.failed_now] == [1]'
run_test weak.lua --set limit=0 --junit junit.xml --max-unknown 100
expect_json "a weak test that passes is unknown" 2 '.scenarios[0] | .verdict == "unknown" and .regression.weak'
expect "JUnit has it as an error" grep -q '<error .*does not show a fix' junit.xml
sed 's/, inconclusive = true//' weak.lua >released.lua # as 0.6.0 wrote it
run_test released.lua --set limit=0 --junit junit.xml
expect_json "without that field, it is valid" 0 '.scenarios[0] | .verdict == "valid" and .regression.weak'
expect_says "but marked as weak" "$err" 'valid \(weak\)'
expect "also in JUnit" grep -q 'This test is weak' junit.xml
shrink_into again.lua shrink "$weak_run" --runs 5 --no-report
run_test again.lua
expect_json "shrinking a test drops its rate" 1 '.scenarios[0].regression == null'

sed 's/check = "invariants", //' one.lua >broken.lua
expect_refused "a test needs its check" 'regression must be a table with' run broken.lua
finish
