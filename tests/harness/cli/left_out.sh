#!/usr/bin/env bash
# What a suite leaves out, and what it must keep.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenario() { # FILE FIELDS
    mkdir -p "$(dirname "$1")"
    echo "return { nodes = 3, time = 3, min_ops = 1, workload = register { rate = 20 }, $2 }" >"$1"
}

scenario drawn/plain.lua ''
scenario drawn/a.lua 'nemesis = function(c) sleep(2) if chance(0.5) then c:replace(1) end expect("x", false) end'
scenario loaded/plain.lua ''
scenario loaded/a.lua 'nemesis = chance(0.5) and churn {} or nil'
for first in 1 2 3 4; do
    run test drawn --target epaxos -j 1 --seeds $first..8 --json
    expect_json "a failure is found from seed $first on" 1 \
        '[.scenarios[] | select(.verdict == "invalid").scenario] == ["drawn/a.lua"]'
    run test loaded --target epaxos -j 1 --seeds $first..8 --json
    expect_json "without one, the scenario is left out from seed $first on" 0 \
        '[.left_out[].scenario] == ["loaded/a.lua"]'
done

scenario parts/a.lua 'checks = require "lib.checks"'
mkdir parts/lib
echo 'return { linearizable() }' >parts/lib/checks.lua
echo 'return require "a"' >parts/b.lua
run test parts/ --seeds 1 --json
expect_json "a required file is a test only if it is a scenario" 0 \
    '[.scenarios[].scenario] == ["parts/a.lua", "parts/b.lua"]'
expect_says "the other one is named" "$err" 'parts/lib/checks.lua'
cp parts/lib/{checks,unused}.lua
run test parts --seeds 1 --json
expect_json "any other file must be a scenario" 254 \
    '[.scenarios[] | select(.error).scenario] == ["parts/lib/unused.lua"]'

scenario s.lua 'expect = { { target = "rafft" }, { mutant = "raft/no-append-fsync" } }'
run test s.lua --target epaxos --seeds 1
expect_said "expected failures of other targets are named" 0 'expects of rafft: the target is epaxos' \
    'left out s.lua with raft/no-append-fsync'
finish
