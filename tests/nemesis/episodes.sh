#!/usr/bin/env bash
# episodes {} provokes its situations, strikes at the right node and time, and looks before it goes on.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

# Runs episodes on Raft. The condition gets the history `h`, and its faults `f` in the order of their start.
holds() { # WHAT OPTIONS CONDITION [FIELDS [ARGUMENT...]]
    cat >s.lua <<END
local function near(a, b) return math.abs(a - b) < 1e-6 end
local function between(x, low, high) return x >= low and x <= high end
local function ops_between(h, from, to)
  local count = 0
  for op in h:ops {} do count = count + (op.invoked > from and op.invoked < to and 1 or 0) end
  return count
end
return { nodes = 3, time = 30, min_ops = 1, workload = register { rate = 50 }, ${4:-}
  nemesis = episodes { after = 2, ends_run = true, patience = 3, $2 },
  checks = { linearizable(), check("it holds", function(h) local f = h:faults() return $3 end) } }
END
    run run s.lua --seed 1 --no-report --json "${@:5}"
    expect_json "$1" 0 'check("it holds").verdict == "valid"'
}
pause() { echo "{ fault = process.pause('there'), $1 }"; }

holds "a strike comes before, after, or at the end of its situation" "{ situation = 'transfer', strikes = {
    $(pause 'on = "bystander", at = -0.25, lasts = 0.1'), $(pause 'on = "partner", at = 0.5, lasts = 0.1'),
    $(pause 'when = "done", at = 1, lasts = 0.1') } }" \
    '#f == 4 and f[2].name == "transfer" and between(f[2].started - f[1].started, 0.25, 0.35)
      and near(f[3].started - f[1].started, 0.75) and between(f[4].started - f[1].started, 1.251, 1.35)
      and f[1].detail ~= f[3].detail and f[3].detail ~= f[4].detail and f[1].detail ~= f[4].detail'
expect_json "and the run ends with the last episode" 0 '.virtual_seconds < 6'
holds "an episode can go on with the node that the last one hit" \
    "{ strikes = { $(pause 'on = "bystander"') } }, { actor = 'same', strikes = { $(pause '') } }" \
    'f[1].detail == f[2].detail and f[2].started > f[1].ended'
holds "without a look, the next episode begins while the strike lasts" \
    "{ look = false, strikes = { $(pause 'lasts = 2') } }, { strikes = { { fault = network.loss {} } } }" \
    'f[2].started < f[1].started + 0.1'
holds "a strike on the new leader comes while the old one is away" \
    "{ situation = 'new_leader', away = 1, strikes = { $(pause 'lasts = 0.1') } }" \
    'f[2].started > f[1].started + 0.1 and near(f[1].ended - f[2].started, 1)'
holds "a strike waits for its moment" "{ actor = 'leader', strikes = { $(pause 'lasts = 2'),
    $(pause 'on = "anyone", when = "a leader was elected", lasts = 0.1') } }" \
    'between(f[2].started - f[1].started, 0.1, 1.4) and f[2].nodes[1] == h:leaders()[2].node'
holds "an election begins with a candidate" "{ situation = 'election', strikes = { $(pause 'lasts = 0.1') } }" \
    'f[2].started > f[1].started + 0.1 and f[2].started < h:leaders()[2].started' 'network = { latency = 0.01 },'
holds "but not for ever" "optional = true, { strikes = { $(pause 'when = "a leader handed over"') } },
    { situation = 'transfer' }" \
    'near(f[1].started, 3.501) and near(f[1].ended, 4.501)'
expect_json "and the result says so" 0 'check("faults").detail | contains("episode 1 did not see")'
sed -i 's/optional = true,//' s.lua
run run s.lua --seed 1 --no-report --json
expect_json "such a run is unknown, unless its episodes are optional" 2 '.why | contains("episode 1 did not see")'
sed -i 's/when = "a leader handed over"//; s/ return near.*/ return true end) } }/' s.lua
run run s.lua --seed 1 --no-report --json --set time=2.5
expect_json "and so is one that ends too early" 2 '.why | contains("ended before episode 1 was complete")'
holds "an idle episode has no load, and the load returns without a burst" \
    "{ idle = true, strikes = { $(pause 'lasts = 2') } }, { strikes = { $(pause 'lasts = 1') } }" \
    'ops_between(h, f[1].started, f[1].ended) == 0 and ops_between(h, f[1].ended, f[2].ended) > 20
      and ops_between(h, f[1].ended, f[1].ended + 0.5) < 50'
expect_json "so no request counts as unsent" 0 \
    '.notes == [] and (check("load").detail | test("^[0-9]+ of [0-9]+ [a-z ]+$"))'
holds "membership changes stay within the range of voters" \
    "optional = true, voters = { 3, 4 }, { situation = 'removal' }, { situation = 'join' },
    { situation = 'replacement' }" \
    '#f == 3' 'spares = 2,'
expect_json "the opposite change takes the place of an impossible one" 0 \
    '[.changes[] | [(.add, .remove | length), .outcome]] == [[1, 0, "done"], [0, 1, "done"], [1, 1, "done"]]'

echo 'return { nodes = 3, time = 60, settle = 5, min_ops = 1, workload = register { rate = 50 },
  nemesis = episodes { after = 2, ends_run = true, patience = 3, { strikes = { { fault = network.loss { p = 0.1 } } } },
    { actor = "leader", strikes = { { fault = process.kill("there") } } },
    { strikes = { { fault = process.pause("all") } } } } }' >stuck.lua
shrink_into small.lua hunt stuck.lua --mutant raft/no-writes-after-failover --seeds 1 --no-report
run run stuck.lua --mutant raft/no-writes-after-failover --seed 1 --no-report --json
expect_json "a stuck cluster gets no further episode, and fails its recovery" 1 \
    '(.cause_id | startswith("recovers/")) and (.why | contains("pause") | not) and .virtual_seconds < 30'
expect_same "shrinking keeps only that episode" "$(sed -n '/nemesis = /,$ s/^    { \([^ (]*\).*/\1/p' small.lua)" \
    process.kill

echo 'return { nodes = 3, time = 4, min_ops = 1, workload = register {}, nemesis = function(cluster)
  cluster:await_leader()
  local began = now()
  expect("nil after the timeout", cluster:await("a leader was elected", "all", 0.5) == nil and now() > began + 0.499)
  cluster:kill("leader")
  began = now()
  sleep(2) -- the election must not end this
  expect("a moment that comes later wakes nobody", now() > began + 1.999)
end }' >await.lua
run run await.lua --seed 1 --no-report
expect_status "await gives up after its timeout" 0

refused() { # OPTIONS PATTERN
    echo "return { workload = register {}, nemesis = episodes { $1 } }" >s.lua
    expect_refused "episodes { $1 }" "$2" run s.lua --seed 1
}
refused 'after = 1' 'expected a list of episodes'
refused '{ situation = "transfr" }' 'must be one of steady, election'
refused '{ situation = "task" }' 'needs the option task'
refused '{ strikes = { fault = process.kill() } }' 'must be a list'
refused '{ strikes = { process.kill() } }' 'options need names'
refused '{ strikes = { { fault = process.kill(), when = "done", at = -1 } } }' 'cannot come before'
refused '{ strikes = { { fault = process.kill(), when = "after sync" } } }' 'steps of I/O'
refused '{ strikes = { { fault = process.kill(), when = "after fsync" } } }' 'no moment "after fsync"'
finish
