#!/usr/bin/env bash
# A scenario's own check may have the name of a built-in check, and does not get its traits.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenario() { # NAME VERDICT FIELDS
    rm -rf store
    echo "return { nodes = 3, time = 2, min_ops = 1, workload = register { rate = 20 }, ${3-}
      checks = { check('$1', function(h) h:judged(1) return $2, 'mine' end) } }" >own.lua
}
page() { grep -ohE '.{0,60}(Failed check: |a vote is).{0,60}' store/*/report.html || true; }

scenario invariants false 'expect = { target = "raft", check = "linearizable" },'
run test own.lua --seeds 1
expect_said "a suite does not advise --no-invariants against it" 1 'another check failed instead'

scenario recovers false
run run own.lua --seed 1
expect_says "a report names it as the scenario's" "$(page)" 'Failed check: recovers'
sqlite3 store/harrow.db "UPDATE check_fields SET fields_json = json_remove(fields_json, '$.is_custom')"
run report last
expect_says "also in a run of 0.6.0" "$(page)" 'Failed check: recovers'

scenario invariants true
run run own.lua --seed 1 --mutant raft/no-vote-fsync
expect_says "the built-in check keeps its own promise" "$(page)" 'a vote is on the disk before it is sent'

scenario latency false
run run own.lua --seed 1
run report last --latency
expect_same "a latency report does not list it as a limit" \
    "$status $(cat out.txt store/*/latency/*.html | grep -c 'was not measured')" "0 0"
finish
