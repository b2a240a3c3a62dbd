#!/usr/bin/env bash
# Once a violation has decided the verdict, long searches stop. A violation that does not decide it stops nothing.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# Seven concurrent writes have 5,040 orders. The model `slow` tries them all, and then accepts or refuses the last one.
scenario() { # FILE CHECKS [FIELDS]
    cat >"$1" <<LUA
local function slow(accepts)
  local orders = 0
  return linearizable { init = function() return "" end, step = function(order, op)
    if op.f ~= "write" then return true, order end
    order = order .. op.argument
    if #order == 7 then orders = orders + 1 end
    return #order < 7 or (accepts and orders >= 5040), order
  end }
end
local planted, writes = check("planted", function() return false, "always" end), {}
for i = 1, 7 do writes[i] = { at = 1, client = i, f = "write", key = "k", value = i } end
table.insert(writes, 1, { at = 0.8, client = 1, f = "read", key = "k" }) -- nothing is owed before the first answer
return { nodes = 1, clients = 7, time = 2, min_ops = 1, stable = true, workload = register {}, operations = writes,
  checks = { $2 }, ${3-} }
LUA
}
results() { # the verdict of the run, and those of its checks with this name
    jq -r --arg name "${1-linearizable}" '[.verdict, (.checks[] | select(.name == $name) |
        .verdict + if .stopped then " stopped" else "" end)] | join(", ")' out.txt
}
expect_results() { # WHAT CHECKS RESULTS [OPTIONS...]
    scenario s.lua "$2"
    run run s.lua --seed 1 --no-report --json "${@:4}"
    expect_same "$1" "$3" "$(results)"
}

expect_results "a violation stops a later search" 'planted, slow(true)' 'invalid, unknown stopped'
expect_results "and an earlier one" 'slow(true), planted' 'invalid, unknown stopped'
expect_same_again "harrow check keeps that result"
expect_results "a quick check finishes" 'linearizable(), planted' 'invalid, valid'
expect_results "without a violation, all searches finish" 'slow(true), slow(true)' 'valid, valid, valid'
expect_results "a long search still finds its violation" 'slow(false), slow(true)' 'invalid, invalid, valid'
expect_results "an excused violation stops nothing" 'available { within = 1e-4 }, slow(false)' 'invalid, invalid' \
    --set pinned=true
expect_same "it was excused" 'invalid, unknown' "$(results available)"
expect_results "without the excuse, it does" 'available { within = 1e-4 }, slow(false)' 'invalid, unknown stopped'

scenario expected.lua 'slow(false), planted' 'expect = { target = "raft", check = "linearizable" }'
run test expected.lua --seeds 1 --json
expect_same "the check that is expected to fail is not stopped" '0 1' "$status $(jq '.scenarios[0].expected' out.txt)"

# Here `linearizable` finds its violation quickly, but would spend 10 s on a smaller counterexample.
for checks in 'counter(), linearizable()' 'linearizable(), counter()'; do
    echo "return { nodes = 5, time = 8, min_ops = 1, workload = counter { keys = 2, clients = 10, rate = 60 },
      nemesis = every { min = 1, max = 2, duration = { 2, 4 },
        fault = all_of(network.loss { p = 0.1 }, network.duplicate {}, network.late {}) },
      checks = { $checks } }" >c.lua
    run run c.lua --seed 1 --mutant epaxos/execute-early --no-invariants --no-report --json
    expect_same "$checks: only one violation is explained in full" 'invalid, invalid stopped; invalid, invalid' \
        "$(results); $(results counter)"
    expect_json "$checks: and it is the cause" 1 '.cause_id | startswith("counter/")'
done
expect_same_again "harrow check stops at the same point"
run check last --deadline 0.2 --json
expect_same "but not with --deadline" false "$(jq '[.checks[].stopped] | any' out.txt)"

# The model `strict` proves a violation, and is stopped while it explains it. Its second search fails, as at Ctrl-C.
cat >twice.lua <<'END'
local is_second = false
local strict = linearizable { init = function() return {} end, step = function(s, op)
  assert(not is_second)
  if op.f == "write" then return true, { op.argument } end
  return op.status == "info" or op.result == s[1], s
end }
local lax = linearizable { init = function() return {} end, step = function(s) is_second = true return true, s end }
return { nodes = 3, time = 10, min_ops = 1, cluster = { reads = "local" }, checks = { strict, lax },
  workload = register { keys = 1, rate = 20, steady = true, mix = { read = 1, write = 1 } },
  nemesis = timeline { { "link", at = 8, lasts = 1.5, between = { 1, "all" }, cut = true } } }
END
run run twice.lua --seed 1 --no-invariants --no-report
expect_said "a violation stands if its second search fails" 1 'invalid .*smaller counterexample did not finish'

# One step of the search for the order of versions can follow thousands of edges. All of them count as work.
echo 'return { nodes = 5, time = 20, client = { timeout = 1 }, cluster = { snapshot_entries = 20 },
  workload = register { keys = 1, clients = 20, rate = 200 },
  nemesis = every { min = 1, max = 2, duration = 2, fault = partition.isolate("leader") },
  checks = { linearizable(), check("rw-register", { consistency = "sequential" }) } }' >r.lua
run run r.lua --seed 1 --mutant store/sessions-not-in-snapshot --no-invariants --no-report --json
expect_says "a check of transactions stops, too" "$(results rw-register)" '^invalid, [a-z]+ stopped$'
finish
