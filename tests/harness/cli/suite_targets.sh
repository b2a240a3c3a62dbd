#!/usr/bin/env bash
# harrow test --targets runs one suite on several targets.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenario() { # FILE FIELDS
    mkdir -p "$(dirname "$1")"
    echo "return { nodes = 3, time = 2, min_ops = 1, workload = register { rate = 20 }, $2 }" >"$1"
}
tests='([.scenarios[] | "\(.scenario) \(.target) \(.verdict)"] | join(", "))'

scenario suite/a.lua ''
scenario suite/members.lua 'nemesis = function(c) sleep(0.5) c:replace(1) end'
scenario suite/pinned.lua ''
echo '-- harrow: --target raft --mutant raft/forget-vote' >>suite/pinned.lua
all='suite/a.lua raft valid, suite/members.lua raft valid, suite/pinned.lua raft valid, suite/a.lua epaxos valid'
run test suite --targets raft,epaxos --seeds 1..2 --json --junit junit.xml
expect_json "each target runs the scenarios that it can" 0 "$tests == \"$all\""
expect_json "the others are named" 0 \
    '([.left_out[] | [.scenario, .target]] | sort) == [["suite/members.lua", "epaxos"], ["suite/pinned.lua", "epaxos"]]'
expect_says "also in JUnit" "$(tr -d '\n' <junit.xml)" 'name="suite/members.lua on epaxos"[^<]*<skipped'
expect_same "JUnit tells the targets apart" 4 "$(grep -Ec 'name="suite/a.lua on (raft|epaxos) seed [12]"' junit.xml)"

for shard in 1 2; do run test suite --targets raft,epaxos --seeds 1..2 --shard $shard/2 --out shards; done
run merge shards --out merged --json
expect_json "shards merge to the same tests" 0 "$tests == \"$all\""

scenario fails.lua 'checks = { check("planted", function() return false end) }'
run test fails.lua --target raft,epaxos --seeds 1 --out failures --json
expect_json "--target takes a list, too, and --out keeps a report for each" 1 \
    '[.scenarios[].failures[].report | strings] | unique | length == 2'

run test suite/a.lua --target raft --seeds 1 --baseline baseline.json
run test suite/a.lua --targets raft,epaxos --seeds 1 --baseline baseline.json --json
expect_json "a baseline has an entry for each target" 0 '.baseline == {compared: 1, recorded: 1}'
run test suite/a.lua --targets raft:reads=lease,raft --seeds 1 --baseline baseline.json --json
expect_json "and for each variant of one" 0 '.baseline == {compared: 1, recorded: 1}'

run test suite/a.lua --targets epaxos --seeds 1 --json
expect_json "a list of one is like --target" 0 "$tests == \"suite/a.lua null valid\""
run test suite/members.lua --targets raft,epaxos --seeds 1
expect_status "a scenario that was named must run on every target" 254
run test suite --targets raft,epaxoss
expect_same "a wrong name is reported once" '254 1' "$status $(grep -c epaxoss err.txt)"
expect_refused "a repeated name" 'raft twice' test suite --targets raft,raft
expect_refused "a mutant that one target lacks" 'of epaxos' test suite --targets raft,epaxos --mutant raft/forget-vote
finish
