#!/usr/bin/env bash
# harrow shrink, and what a hunt does with its shrunk run.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

cat >stale.lua <<'LUA'
return {
  nodes = 3, time = 3, min_ops = 1, stable = true,
  cluster = { reads = "local" }, client = { pinned = true },
  workload = register { keys = 2, clients = 6, rate = 40 },
  nemesis = { every { min = 0.6, max = 1, duration = 1, fault = partition.one("follower") }, network.loss { p = 0.1 } },
}
LUA
run run stale.lua --seed 1 --no-report --json
original=$(field run <out.txt) cause=$(field cause_id <out.txt)
shrink_into one.lua shrink last --runs 12 -j 1 --no-report --json
expect_json "shrink takes a failure that harrow run has stored, and says that it stopped early" 0 .stopped_early
expect_says "so does the file" "$(cat one.lua)" '^-- Shrinking stopped early'
shrink_into three.lua shrink "$original" --runs 12 -j 3 --no-report --json
expect_json "--runs limits the runs" 0 '.runs > 0 and .runs <= 12'
expect "the result does not depend on the number of workers" cmp -s one.lua three.lua
shrink_into small.lua shrink last --no-report --json
expect_json "shrinking continues from its own result, to the end" 0 '.stopped_early == false'
expect "which is smaller" [ "$(wc -l <small.lua)" -lt "$(wc -l <one.lua)" ]
stored=$("$harrow" show last --json | field trace_hash)
shrink_into again.lua shrink last --runs 30 --no-report
expect_says "shrink counts the operations that the file lists" "$out" \
    " and $(grep -c ' f = ' again.lua) operations?[ ,]"
run run small.lua --no-report --json
expect_json "the stored run is that of the file, which fails like the original" 1 \
    ".trace_hash == \"$stored\" and .cause_id == \"$cause\""
run run small.lua --set reads=index --no-report
expect_status "and passes once the bug is fixed" 0
expect_refused "a valid run cannot be shrunk" 'no failure' shrink last

cat >own.lua <<'LUA'
return {
  nodes = 3, time = 2, min_ops = 1, workload = register { rate = 20 },
  nemesis = every { min = 0.5, max = 0.5, duration = 0.1, fault = process.kill(1) },
  checks = { check("no faults", function(h) return #h:faults() == 0, "there was one" end) },
}
LUA
run run own.lua --seed 1 --no-report
run shrink last --runs 6 --no-report
shrink_into twice.lua shrink last --runs 60 --no-report
expect "a file that is shrunk again contains the original only once" [ "$(grep -c 'h:faults()' twice.lua)" = 1 ]
expect "and still extends the user's file" grep -q '^  extends = "own.lua",$' twice.lua

sed 's/every.*/timeline { { "link", at = 1, corrupt = 0.5, corrupt_regardless = true } },/' own.lua >bits.lua
run run bits.lua --seed 1 --no-report
shrink_into kept.lua shrink last --runs 6 --no-report
expect_says "a shrunk fault keeps corrupt_regardless" "$(grep -v '^--' kept.lua)" 'checksums = "repaired"'

cat >many.lua <<'LUA'
return {
  nodes = 3, time = 3, cluster = { reads = "local" }, client = { pinned = true },
  workload = register { keys = 8, clients = 30, rate = 5000 },
}
LUA
run run many.lua --seed 1 --no-report
shrink_into few.lua shrink last --runs 200 --no-report
expect_says "a run with too many operations for a list is shortened, and then listed" "$(cat few.lua)" 'operations = '

# The smallest failure of this bug has one write, which times out. That alone would be unknown on correct code.
cat >timeout.lua <<'LUA'
return {
  nodes = 3, time = 4, min_ops = 1, stable = true, client = { timeout = 0.5, try_timeout = 0.5 },
  workload = register { keys = 1, clients = 3, rate = 10, mix = { read = 1, write = 1 } },
  nemesis = timeline { { "link", at = 2, lasts = 1, cut = true, from = "all", to = { 4 } } },
}
LUA
run hunt timeout.lua --mutant store/timeout-is-failure --seeds 1..20 --write fixed.lua --no-report
expect_status "a hunt finds a timeout that counts as a failure" 1
run explain last --for 1 --verbose
expect_says "explain last takes the shrunk run" "$out" '^report +store/fixed-'
run test fixed.lua
expect_status "the shrunk file keeps what the checks need to pass" 0
finish
