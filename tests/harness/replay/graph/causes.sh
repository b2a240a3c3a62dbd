#!/usr/bin/env bash
# The story of a failure has the steps that it depended on, also where no invariant points at them.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

explain() { # sets `story` to the explanation of the last run, with one line for each step
    run explain last --for 0.01
    expect_none "the explanation fits a screen" "$(awk 'NR > 30 || length > 120' out.txt)"
    expect_says "and has the step where the failure showed" "$out" '^=> '
    run explain last --for 0.01 --verbose
    story=$(sed -z 's/\n \{18\}/ | /g' <<<"$out")
}

cat >vote.lua <<'LUA'
return {
  nodes = 3, clients = 1, time = 0.9, settle = 36, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15 },
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "link", at = 0.3, delay = 0.5, from = { 1, 3 }, to = { 2 } },
    { "link", at = 0.8, delay = 0.4, from = { 1, 2 }, to = { 3 } },
  },
}
LUA
run run vote.lua --seed 7485 --mutant raft/old-vote-counted --no-report
explain
expect_says "an election has its stale vote" "$story" \
    'gets "vote term=[0-9]+ yes".*sent this in term [0-9]+, and n. is already'

cat >lost.lua <<'LUA'
return {
  nodes = 3, clients = 10, time = 0.9, settle = 10, min_ops = 1, stable = true,
  cluster = { sync = { 0.002, 0.01 } },
  workload = append { keys = 4 },
  checks = { check("append") },
  operations = {
    { at = 0.6, client = 4, f = "append", key = "k0", value = 405 },
    { at = 0.897825448, client = 4, f = "append", key = "k3", value = 1165 },
  },
  nemesis = timeline { { "power", at = 0.9, lasts = 0.140355746, keep = 0.3, tear = 0.3, nodes = { 2, 3 } } },
}
LUA
run run lost.lua --seed 6728 --mutant raft/no-append-fsync --no-invariants --no-report
explain
expect_says "an apply names its operation" "$story" 'applies index 4 of term 1 \(operation 1: append k3 1165'
expect_says "a reply before the sync is noted" "$story" 'n2 gets "append\?.*it has replied, and crashes at 0.9000 s'
expect_says "a crash lists the unsynced writes" "$story" 'n2 loses power . Note: not yet synced: appends index 4'
expect_says "a restart says what was lost" "$story" 'n2 boots.*its log ends at 3, and ended at 4 before the crash'
expect_says "the removal of the entry is shown" "$story" 'it removes index 4, although at [0-9.]+ s n3 applies index 4'
expect_says "the read is only where it showed" "$story" '^=> .*read k3.*This is where it showed'

cat >stale.lua <<'LUA'
return {
  nodes = 3, clients = 250, time = 1.2, settle = 10, min_ops = 1, stable = true,
  client = { pinned = true },
  workload = register { keys = 2 },
  checks = { linearizable() },
  operations = {
    { at = 1.095390144, client = 114, f = "write", key = "k1", value = 184 },
    { at = 1.193202094, client = 134, f = "read", key = "k1" },
  },
  nemesis = timeline {
    { "link", at = 0.6, delay = 0.227732546, from = { 1, 3 }, to = { 2 } },
    { "link", at = 0.762308935, cut = true, from = { 2 }, to = { 1, 3 } },
  },
}
LUA
run run stale.lua --seed 4447 --mutant raft/leader-reads-locally --no-invariants --no-report
explain
expect_says "a stale read is compared with the other nodes" "$story" \
    '^=> .*n3 became leader in term 2.*reflects index 1, but n3 had committed index 4.*without asking another node'
finish
