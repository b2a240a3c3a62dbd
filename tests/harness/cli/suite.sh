#!/usr/bin/env bash
# harrow test as a CI job uses it.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenario() { echo "return { nodes = 3, time = 2, min_ops = 1, workload = register { rate = 50 }, ${2:-} }" >"$1"; }
case_of() { grep -A 4 -F "name=\"$1\"" junit.xml | sed '/<\/testcase>/q' | tr '\n' ' '; }

mkdir -p chaos/{a,b,b/deep}
for i in {1..12}; do for folder in a b b/deep; do scenario "chaos/$folder/fine$i.lua"; done; done
printf 'return {\n  nodes = = 3 }\n' >chaos/a/0-syntax.lua
scenario chaos/b/some.lua 'checks = { check("parity", function(h) return #h % 2 == 0, "odd length" end) }'
scenario chaos/b/deep/known.lua 'expect = { mutant = "raft/no-append-fsync" }'
scenario chaos/a/1-hangs.lua 'time = 86400, nemesis = function() while true do sleep(1e-6) end end'

"$harrow" test chaos --seeds 1..4 -j 2 --junit junit.xml --out results --summary summary.md >out.txt 2>&1 &
pid=$!
await grep -q '^chaos/b/some.lua ' out.txt || true
kill -TERM $pid
status=0
wait $pid || status=$?
out=$(cat out.txt) err=
expect_status "a suite that is stopped still fails for what it found" 1
expect "subfolders run, although one scenario hangs" [ "$(grep -c 'fine.* 4 seeds .* valid$' out.txt)" = 36 ]
expect "each seed is a test case" [ "$(grep -c 'name="[^"]*fine[0-9]*.lua seed [1-4]"' junit.xml)" = 144 ]
expect_says "a syntax error is one test" "$(case_of chaos/a/0-syntax.lua)" '<error .*0-syntax.lua:2'
expect_says "JUnit names what hung" "$(case_of chaos/a/1-hangs.lua)" '<error .*seed 1 +was still running.*harrow run'
expect_says "and so does the console" "$out" 'harrow run chaos/a/1-hangs.lua .*--seed 1'
expect_says "a known failure passes" "$out" 'known.lua with raft/no-append-fsync .* valid \(4 failed as expected'
failed=$(grep -c '<failure .*odd length' junit.xml)
expect "some seeds fail, and others pass" [ "$failed" -gt 0 -a "$failed" -lt 4 ]
stored=$(find results -name report.html | wc -l) # one for the cause, and any later seed that has ended before it
expect "only failures are stored, with their reports" between "$stored" 1 "$failed"
expect "JUnit attaches these" [ -f "$(sed -nE 's/.*ATTACHMENT\|(.*)\]\]/\1/p' junit.xml | tail -n 1)" ]
expect_says "JUnit names the version" "$(cat junit.xml)" "harrow.version\" value=\"$("$harrow" --version | cut -c 8-)"
expect_says "the summary counts the cases" "$(cat summary.md)" "^### harrow .* $failed failed, 2 not completed"
while read -ra words; do
    run "${words[@]:1}" --no-report --json
    expect_json "a printed command reproduces its failure" 1 '.why == "parity: odd length"'
done <<<"$(grep 'harrow run chaos/b/some' <<<"$out")"

"$harrow" test chaos/a/1-hangs.lua --junit killed.xml -j 1 >/dev/null &
pid=$!
await grep -q 'still running' killed.xml || true
kill -KILL $pid
wait $pid 2>/dev/null || true
expect_says "JUnit survives kill -9" "$(tr -d '\n' <killed.xml)" 'still running.*did not finish.*</testsuites>$'

GITHUB_ACTIONS=true run test chaos/a/0-syntax.lua chaos/a/fine1.lua --summary summary.md
expect_status "a mistake in a scenario is the user's" 254
expect_says "GitHub gets it as an annotation" "$out" '^::error file=chaos/a/0-syntax.lua,line=2,'
mkdir needy
scenario needy/any.lua ''
scenario needy/gossip.lua 'needs = "members"'
run test needy --seeds 1 --json
expect_json "a scenario that needs another target is left out" 0 \
    '.left_out[] | .scenario == "needy/gossip.lua" and (.needs | contains("members"))'
echo 'return { time = 2, min_ops = 1, workload = lock {} }' >needy/lock.lua
scenario needy/optional.lua 'checks = { new_leader { optional = true } }'
run test needy --seeds 1 --target epaxos --junit junit.xml --json
expect_json "so is one whose workload needs another" 0 \
    '.left_out[] | select(.scenario == "needy/lock.lua").needs | contains("leases")'
expect_json "a note counts them" 0 'note("batch/tests-left-out").text | startswith("2 ")'
expect_says "JUnit skips them" "$(tr -d '\n' <junit.xml)" 'name="needy/lock.lua on epaxos"[^<]*<skipped'
expect_json "a skipped check is named" 0 '.scenarios[].exercised[] | select(.name == "skipped: new_leader").seeds == 1'
mkdir operations
echo 'return { time = 1, min_ops = 1, workload = register { rate = 9, mix = { read = 1 } } }' >operations/reads.lua
echo 'return { time = 1, min_ops = 1, workload = bank {} }' >operations/bank.lua
if can "an operation that only a run shows" programs; then
    echo 'return { doc = "a register", node = function() return { argv = { "sleep", "1000" } } end,
      ready = function() return true end, open = function() return true end,
      operations = { read = function() return ok(nil) end } }' >register.lua
    run test operations --seeds 1 --target ./register.lua --json
    expect_json "a missing operation leaves a workload in Lua out" 0 \
        '.left_out[] | .scenario == "operations/bank.lua" and (.needs | contains("txn"))'
fi
scenario late.lua 'nemesis = function(cluster) sleep(1) cluster:kil(1) end'
run test late.lua
expect_status "so is one that shows only while it runs" 254
expect_refused "an --out that cannot be written" 'late.lua/x' test chaos/b --out late.lua/x --junit junit.xml
expect_says "which JUnit reports, too" "$(case_of 'the suite')" '<error .*late.lua/x'
expect_refused "a --junit that cannot be written" 'cannot write' test chaos/b --junit late.lua/x

for command in test 'compare --targets raft,paxos'; do
    read -ra words <<<"$command"
    run "${words[@]}" leader-kill --set nodes=4 --time 2 --seeds 1..2
    expect "${words[0]} warns once of faults on four nodes" [ "$(grep -c 'note.* 4 nodes' out.txt)" = 1 ]
done

scenario starved.lua 'min_ops = 9999'
run test starved.lua chaos/a/fine[1-3].lua --junit junit.xml --max-unknown 25
expect_status "unknown runs are tolerated up to the stated share" 0
expect_says "they are skipped, with their reason" "$(case_of 'starved.lua seed 2')" '<skipped message="[^"]*9999'
run test starved.lua chaos/a/fine[1-3].lua --junit junit.xml --max-unknown 24%
expect_status "above it, they fail the suite" 2
expect_says "in JUnit, too" "$(case_of 'the suite')" '<error .*3 of 12 runs'
count() { grep -c "<$1 " junit.xml || true; }
expect_says "JUnit's totals count its cases" "$(grep '<testsuite ' junit.xml)" \
    "tests=\"$(count testcase)\" failures=\"$(count failure)\" errors=\"$(count error)\".*skipped=\"$(count skipped)\""

fails='checks = { check("never", function() return false end) }'
scenario known.lua "$fails, expect = { { target = 'paxos' }, { target = 'epaxos', check = 'linearizable' } }"
for wanted in paxos:0 raft:1 epaxos:1; do
    run test known.lua --target "${wanted%:*}"
    expect_status "an expectation excuses only its target and its check: $wanted" "${wanted#*:}"
done
scenario blind.lua 'expect = { mutant = "raft/older-snapshot" }'
run test blind.lua
expect_status "a scenario that does not catch its mutant fails" 1
run test chaos/b/deep/known.lua --mutant raft/no-append-fsync --out caught --json
expect_json "an expected failure passes" 0 '.scenarios[] | .expected == 3 and .mutant == "raft/no-append-fsync"'
expect_says "the index says that it was expected" "$(cat caught/index.html)" '3 failed as expected: invariants'
scenario blind.lua 'expect = { mutant = "raft/no-append-fsync", check = "linearizable" }'
run test blind.lua --verbose --json
expect_json "an invariant that hides the expected check fails the test" 1 \
    '[.scenarios[].failures[].check] == ["invariants", "invariants", "invariants"]'
expect "--verbose prints each failure" [ "$(grep -c '^ *seed [0-9]' err.txt)" = 3 ]
scenario blind.lua 'expect = { mutant = "raft/nothing" }'
expect_refused "an unknown mutant" 'no mutant "raft/nothing"' test blind.lua

run test chaos/b/some.lua chaos/b/fine1.lua --for 10m --seeds 1..4 -j 1 --out results --junit junit.xml --json
expect "with --for, each scenario is one test case" [ "$(grep -c '<testcase' junit.xml)" = 2 ]
expect_json "one that failed before gets more time" 1 "[.scenarios[].weight] == [$stored + 1, 1]"
expect_says "JUnit attaches its report" "$(grep -c 'ATTACHMENT|results/some-.*/report.html' junit.xml)" '^1$'
run test chaos/b/fine1.lua --for 0.2 --json
expect_says "a time budget ends the suite" "$(jq '.scenarios[0].seeds' out.txt)" '^[0-9]+$'

# The reports take longer than all seeds together. The tests end in the order in which they get their last seed, unless
# the machine stalls during a run; then the suite is repeated.
mkdir slow && printf '#!/bin/sh\nsleep 0.1\n' >slow/gnuplot && chmod +x slow/gnuplot
scenario always.lua "$fails"
scenario long.lua 'time = 100'
# shellcheck disable=SC2317 # await calls it
failing_test_ends_first() {
    rm -rf timed
    PATH=$PWD/slow:$PATH run test long.lua always.lua chaos/a/0-syntax.lua --for 10m --seeds 1..12 -j 1 --out timed
    [ "$(grep -o '^[a-z]*.lua' out.txt | xargs)" = 'always.lua long.lua' ]
}
expect "the reports of a failing scenario do not count as its time" await failing_test_ends_first
expect_says "it gets as many seeds as the others" "$out" '^always.lua +12 seeds'
expect_says "the index counts the failing scenario and the syntax error once each" "$(cat timed/index.html)" \
    'The latest test: 2 failed, 0 unknown, 1 valid'
expect_says "the further failures of a scenario are counted" "$(cat timed/index.html)" '12 of 12 seeds failed'
expect_says "and shows that error" "$(cat timed/index.html)" 'chaos/a/0-syntax.lua:2'

# Messages and syncs take longer by the given factor.
speed() {
    scenario speed.lua "time = 80, network = { latency = 0.001 * $1, jitter = 0.0002 * $1 }, \
        cluster = { sync = { 0.001 * $1, 0.002 * $1 } }"
}
speed 1
run test speed.lua --baseline base.json --seeds 1..10 --json
expect_json "a baseline is recorded" 0 '.baseline == {compared: 0, recorded: 1} and .scenarios[0].valid == 10'
cp base.json before.json
run test speed.lua --baseline base.json --seeds 11..20
expect_status "other seeds meet it" 0
speed 1.1
run test speed.lua --baseline base.json --seeds 11..20 --junit junit.xml
expect_status "a tenth more latency does not" 1
expect_says "JUnit says what regressed" "$(case_of 'speed.lua baseline')" '<failure .*p50: [0-9.]+ to .*is slower than'
expect "the baseline stays as it was" cmp -s base.json before.json
run test speed.lua --baseline base.json --seeds 1..2
expect_status "too few runs cannot decide" 2
run test speed.lua --baseline base.json --seeds 1..2 --tolerance 30
expect_status "a tolerance allows it" 0
run test speed.lua --baseline base.json --seeds 1..2 --update-baseline
run test speed.lua --baseline base.json --seeds 1..2
expect_status "and so does a new baseline" 0
expect_refused "a file that is no baseline" 'speed.lua:1: this is not a baseline' test calm --baseline speed.lua
finish
