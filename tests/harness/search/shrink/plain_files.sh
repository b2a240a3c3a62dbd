#!/usr/bin/env bash
# Shrunk scenarios and regression tests are files that a person could have written.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

mkdir -p project/tests
cat >project/own.lua <<'END'
local is_fixed = param("fixed", false)
local function met_partition(history)
  for _, fault in ipairs(history:faults()) do
    if fault.name == "partition halves" then return true end
  end
end
return { nodes = between(4, 5), time = 3, min_ops = 1, workload = register { rate = 20 },
  nemesis = function(cluster)
    sleep(0.6)
    cluster:during(partition.halves(), 0.2)
    for _ = 1, 5 do cluster:during(process.pause("follower"), 0.2) end
  end,
  checks = { check("planted", function(h) return is_fixed or not met_partition(h), "it was split" end) } }
END
run run project/own.lua --seed 1 --no-report --json
original=$(field run <out.txt)
write() { run shrink "${2:-$original}" --runs 40 -j 1 --no-report --write "$1"; }
test=project/tests/split.lua

write $test
expect_said "shrink prints the fault as a call, with its name" 0 'partition.isolate\(.*name = "partition halves"'
expect_none "and no copy of the scenario" "$(grep met_partition out.txt || true)"
expect "the test names the user's file" grep -q '^  extends = { "../own.lua", seed = 1 },$' $test
expect_none "it has neither that code nor the harmless faults" "$(grep -E 'function|pause|^for ' $test || true)"
expect "it is short" [ "$(wc -l <$test)" -le 15 ]
expect "the user's check gets no longer fault than it had" grep -q 'lasts = 0.2 }' $test
run replay last
expect_said "the shrunk run replays" 1 'the same as in the stored run'

write project/tests/again.lua last
expect "the test of a shrunk run names the same file" grep -q '^  extends = { "../own.lua"' project/tests/again.lua
run run $test --no-report
write project/third.lua last
expect "and so does the test of a test" grep -q '^  extends = { "own.lua"' project/third.lua
expect_same "which has one pace" 1 "$(grep -c '^local pace' project/third.lua)"

mv project moved
run test moved/tests/split.lua --json
expect_json "the test moves with its project" 1 '.scenarios[0].regression.failed_now > 0'
run test moved/tests/split.lua --set fixed=true
expect_status "and passes after the fix" 0
write alone.lua
run test alone.lua --json
expect_json "if the user's file is gone, the test has a copy" 1 '.scenarios[0].regression.failed_now > 0'
mv moved project

cp project/own.lua before.lua
expect_refused "--write keeps a file of the user's" 'harrow did not write it' shrink "$original" --write before.lua
expect_refused "also in a hunt" 'harrow did not write it' hunt project/own.lua --seeds 1..2 --write before.lua
expect "and leaves it as it was" cmp project/own.lua before.lua
echo "-- a remark of the user's" >>$test
write $test
expect_status "it replaces its own" 0
expect "but keeps what the user has added to it" grep -q "a remark of the user's" "$test~"
: >empty.lua
write empty.lua
expect_status "and an empty one" 0

# This bug needs its faults.
bug=(--mutant raft/old-vote-counted)
run run "$tree/tests/targets/protocols/planted/raft/old-vote-counted.lua" "${bug[@]}" --no-report
run shrink last --runs 150 -j 1 --no-report --write votes.lua --json
expect_json "other forms of the shrunk faults are tried, and not the original scenario" 0 \
    '[.test.forms[] | select(.tried > 0 and .events > 0).form] |
    any(test("repeated")) and any(test("longer")) and any(test("random times")) and
    all(test("original scenario") | not)'

# A generated scenario has no file to extend.
cat >drawn.lua <<'END'
return drawn [[
local limit = 1
return { nodes = 3, time = 2, min_ops = 1, workload = register { rate = 20 }, doc = "a, b }",
  nemesis = every { min = 0.5, max = 0.5, duration = 0.1, fault = process.kill(1) },
  checks = { check("planted", function(h)
    local count, text = #h:faults(), "a fault"
    if count >= limit then return false, text end
    return true
  end) } -- the last field has no comma
}]]
END
run run drawn.lua --seed 1 --no-report
write flat.lua last
expect_none "a generated scenario gives one table" "$(grep -E 'extends|every|^--\|' flat.lua || true)"
run test flat.lua --json
expect_json "which fails" 1 '.scenarios[0].regression.failed_now > 0'
finish
