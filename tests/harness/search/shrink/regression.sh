#!/usr/bin/env bash
# --write saves a regression test with a measured rate, and harrow test compares that rate with today's.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

bug=(--mutant raft/leader-reads-locally)
of_test() { jq -r ".scenarios[0] | $1" out.txt; }

cat >cut.lua <<'LUA'
return {
  nodes = 5, time = 3, min_ops = 1, client = { pinned = true }, expect = { mutant = "raft/leader-reads-locally" },
  workload = register { keys = 2, clients = 5, rate = 40 },
  nemesis = every { min = 0.8, max = 1, duration = 1, fault = partition.isolate("leader") },
}
LUA
run run cut.lua "${bug[@]}" --seed 1 --no-report --json
original=$(field run <out.txt) cause=$(field cause <out.txt)
run shrink "$original" --runs 400 --write one.lua -j 1 --no-report --json
written=$(jq -c .test out.txt)
expect_says "--write states its budget" "$err" 'at most 400 runs'
expect_same "and keeps to it" true "$(jq '.runs <= 400 and .runs >= .tried + ([.forms[].tried] | add)' <<<"$written")"
expect_same "the seeds miss the bug less than once in a hundred" "$cause false true" \
    "$(jq -r '"\(.cause) \(.weak) \(pow(1 - .failed / .tried; .seeds) < 0.01)"' <<<"$written")"
expect "the smallest run is a file of its own" grep -q '^  operations = ' "$(field smallest <out.txt)"
run shrink "$original" --runs 400 --write three.lua -j 3 --no-report
expect "the test does not depend on the number of workers" cmp -s one.lua three.lua

read -r failed tried seeds < <(jq -r '"\(.failed) \(.tried) \(.seeds)"' <<<"$written")
run hunt one.lua "${bug[@]}" --seeds "2000001..$((2000000 + tried))" --keep-going --no-shrink --no-report --json
expect_same "a hunt of the measured seeds finds the rate of the file" "$failed" \
    "$(jq --arg cause "$cause" '.causes[$cause].count' out.txt)"
run run one.lua "${bug[@]}" --no-report
expect_said "the seed of the file fails" 1 "^why +$cause"
run run one.lua --no-report
expect_says "one seed that passes is not called a fix" "$out" 'one seed does not show a fix'

for change in election_timeout=0.33 jitter=0.0001 heartbeat=0.045; do
    run test one.lua "${bug[@]}" --set "$change"
    expect_said "the test still fails with $change" 1 \
        "failed $failed of $tried seeds when .* and [1-9][0-9]* of $seeds now"
done
run test one.lua --junit junit.xml
expect_said "it passes after the fix" 0 "when the test was written, and 0 of $seeds now"
expect_same "as one test case" 1 "$(grep -c '<testcase .*name="one.lua"' junit.xml)"
run test one.lua --seeds 7..8 --json
expect_same "--seeds does not make it shorter" "$seeds" "$(of_test .seeds)"
run test one.lua --seeds "1..$((seeds + 5))" --json
expect_same "but it can make it longer" $((seeds + 5)) "$(of_test .seeds)"
run test one.lua --seed 7 --json
expect_same "--seed does not make it shorter either" "$seeds" "$(of_test .seeds)"
run test one.lua "${bug[@]}" --no-invariants --set reads=log
expect_says "the check that failed must be exercised" "$out" 'no seed exercised .invariants..*try more seeds'
sed 's/expect = .*/regression = { cause = "invariants: any", check = "invariants" },/' cut.lua >by-hand.lua
run test by-hand.lua --without link
expect_said "and a fault must take effect" 2 'no seed exercised .*.faults: any fault.'

listed() { # when the only write is sent
    echo "return { regression = { cause = 'invariants: any', check = 'invariants', seeds = 3 },
      nodes = 3, clients = 1, time = 2, min_ops = 1, client = { timeout = 0.05 }, workload = register { keys = 1 },
      operations = { { at = $1, client = 1, f = 'write', key = 'k0', value = 1 } },
      nemesis = timeline { { 'link', at = 1, cut = true } } }" >listed.lua
    run test listed.lua
}
listed 1.5
expect_said "a write may fail during a fault" 0 'no seed exercised .load.*allowed in a regression test'
listed 0 # before the first election
expect_said "but not before it" 2 'no seed exercised .*load: operations without a fault'

sed 's/seeds = [0-9]*/seeds = 1000000/' one.lua >long.lua
run test long.lua --for 0.3
expect_said "--for cannot cut its seeds" 2 'before this test had run the 1000000 seeds'

run test one.lua --mutant raft/no-append-fsync --json
expect_same "another cause is listed apart, and fails the test" '1 0 1' \
    "$status $(of_test '.regression | "\(.failed_now) \(.other_causes | length)"')"
expect_says "also in the text" "$err" "another cause failed [0-9]+ of $seeds, first seed [0-9]+: invariants"

# The scenario's own check fails with one seed in 4,999. It would also fail for other faults, so these are not tried.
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
expect_same "if no form repeats, the test keeps one seed" 'true 1 the original scenario' \
    "$(jq -r '.test | "\(.weak) \(.seeds) \([.forms[].form] | join(","))"' out.txt)"
expect_says "the file says that it is weak" "$(cat weak.lua)" '^-- This test is weak'
run run weak.lua --no-report
expect_said "and so does a run" 1 'is a weak regression test'
run test weak.lua --seeds 5..6 --json
expect_same "--seeds keeps its seed, and the test expects no failure" '1 1 1' \
    "$status $(of_test .regression.failed_now) $(jq '.scenarios | length' out.txt)"
run test weak.lua --set limit=0 --junit junit.xml --max-unknown 100
expect_said "a weak test that passes is unknown, and says what to do" 2 'unknown \(weak\)' 'harrow shrink RUN --runs N'
expect "JUnit has it as an error" grep -q '<error .*does not show a fix' junit.xml
sed 's/, inconclusive = true//' weak.lua >released.lua # as 0.6.0 wrote it
run test released.lua --set limit=0 --junit junit.xml
expect_said "without that field, it is valid, with a note" 0 'valid \(weak\)'
expect "also in JUnit" grep -q 'This test is weak' junit.xml
run run weak.lua --no-report
shrink_into again.lua shrink last --runs 5 --no-report
run test again.lua --json
expect_same "shrinking a test drops its rate" null "$(of_test .regression)"

sed 's/check = "invariants", //' one.lua >broken.lua
expect_refused "a test needs its check" 'regression must be a table with' run broken.lua
finish
