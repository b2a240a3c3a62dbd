#!/usr/bin/env bash
# A role selects the node that has it, also among separate services. If harrow has to guess, the result says so.
#
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"

scenario() {
    echo "return { time = ${2:-3}, min_ops = 1, workload = register { rate = 5, mix = { read = 1 } },
      nemesis = function(c) sleep(1) $1 end }" >s.lua
}
try() { run run "${2:-s.lua}" --target "$1" --seed 1 --no-report "${@:3}"; }

scenario 'c:during(process.kill("leader"), 1) c:during(process.kill("follower"), 0.5)'
for target in raft epaxos; do
    try $target
    expect_said "$target needs no note" 0 'every kind took effect$'
done
scenario 'c:kill "all" c:start(partition.majority_minority { leader = "minority" }) c:start_node()' 9
try raft
expect_said "a partition names the node that it took for a missing leader" 0 \
    'faults +valid .*; n.: taken as "leader", because there was no leader for 5 s'
scenario 'c:during(process.kill(1), 0.1) c:await_leader() c:pause(2) c:transfer(2)' 8
try raft
expect_said "a kill does not hide a transfer that failed" 0 'n2: a transfer did not make it the leader'

can "leaders of services" 'local|programs' || finish
cat >base.lua <<'END'
return { doc = "a test", open = function() return true end,
  operations = { read = function() return ok(nil) end, write = function() return ok() end } }
END
cat >plain.lua <<'END'
local target = require "base"
function target.node() return { argv = { "sleep", "1000" } } end
function target.ready() return true end
return target
END
scenario 'c:during(process.kill("leader"), 1) c:during(process.kill("followers"), 1)' 9
try ./plain.lua s.lua --json
expect_says "a target without roles has a note for each role" "$(jq -r '.checks[].detail' out.txt)" \
    '; n.: taken as "leader", because harrow knows no leader; add .leader.*; n1 n2 n3.*: taken as "followers"'
expect_says "which suites show, too" "$status $(jq -c '[.notes[].id]' out.txt)" '^0 .*target/guessed-role'
expect_same_again "and so has the stored run"
sed 's/^return/target.shape = { leaders = "none" } return/' plain.lua >leaderless.lua
try ./leaderless.lua
expect_said "but not if it says that it has no leader" 0 'every kind took effect$'

# The first process of store-2 leads. store-3 leads from its fourth second on.
cat >member <<'END'
#!/bin/sh
case $1 in
store-2) if [ -e started ]; then rm -f leads; else : >leads; fi ;;
store-3) [ -e started ] || sleep 4 && : >leads ;;
esac
: >started
exec sleep 1000
END
chmod +x member
services() { # file, the fields of each member, the number of members
    echo "local target = require 'base'
      local function member(name) return { command = { './member', name }, labels = { app = 'store' }, $2 } end
      target.services = { web = { command = { 'sleep', '1000' }, count = 2 } }
      for i = 1, ${3:-3} do target.services['store-' .. i] = member('store-' .. i) end
      return target" >"$1"
}
experiment() {
    printf 'apiVersion: chaos-mesh.org/v1alpha1\nkind: PodChaos\nspec: {%s}\n' \
        "action: pod-failure, mode: one, duration: 1s, selector: {labelSelectors: {role: leader, $1}}" >e.yaml
    echo 'return { time = 3, min_ops = 1, workload = register { rate = 5, mix = { read = 1 } },
      nemesis = experiment("e.yaml", { map = { ["role=leader"] = "leader" }, after = 1 }) }' >e.lua
}

services unnamed.lua ''
experiment '' && try ./unnamed.lua e.lua
expect_said "an experiment must say which services have the role" 254 'e.yaml:3: .*cannot tell which service'
experiment 'app: store' && try ./unnamed.lua e.lua
expect_said "a label does that" 0 \
    'faults +valid .*; store-.: taken as "leader", because .* no leader of store-1, store-2'
for role in leader leaders follower followers; do
    echo "return { nemesis = every { fault = process.kill('$role') } }" >s.lua
    expect_refused "so must a scenario with $role" "s.lua:1: .*which service \"$role\"" \
        draw s.lua --target ./unnamed.lua
done
scenario 'c:during(process.kill("minority"), 1)'
try ./unnamed.lua
expect_said "a minority is one of the main service, with a note" 0 'faults +valid .*"minority" referred to web'
scenario 'c:during(process.kill("leader"), 1)'
try ./unnamed.lua
expect_said "once the run has begun, it is unknown" 2 'faults +unknown .*; web-.: taken as "leader", but .*give each'
services pair.lua '' 1
try ./pair.lua
expect_said "the only possible cluster gets a note" 0 'faults +valid .*; web-.: taken as "leader", because'
services pair.lua 'leader = function() return 1 end' 1
try ./pair.lua
expect_said "but not beside a node that leads" 2 'may have selected the wrong nodes'

scenario 'local function down()
    local names = {}
    for _, node in ipairs(c.nodes) do names[#names + 1] = not c:status(node).up and c:name(node) or nil end
    return table.concat(names, " ")
  end
  local function kills(who, names)
    c:kill(who) sleep(0.1) expect("it kills " .. names, down() == names) c:start_node() sleep(1)
  end
  for _, node in ipairs(c:pick "majority") do expect("a member", c:name(node):find "store" ~= nil) end
  kills("leader", "store-2")
  kills({ service = { "store-1", "store-2", "store-3" }, who = "leader" }, "store-3")
  kills("followers", "store-1 store-2")' 12
services command.lua 'leader = { command = { "test", "-e", "leads" } }'
services status.lua 'status = function(_, node)
  local leads = process.run({ "test", "-e", node.folder .. "/leads" }, { node = node }) == 0
  return { role = leads and "leader" or "follower" } end'
for target in command status; do
    try ./$target.lua
    expect_said "$target: faults follow the leader, and a former one may stay a follower" 0 \
        'every kind took effect$' 'expectations +valid'
done
scenario 'c:during(process.kill("leader"), 0.5)' 2
services always.lua 'leader = { command = { "true" } }'
try ./always.lua
expect_said "several leaders get a note" 0 'faults +valid .*store-1 store-2 store-3: claimed to lead at the same time'
sed -i 's/store-3)/nobody)/' member
try ./command.lua
expect_said "some member must lead again" 1 'recovers +invalid.*leader'
scenario 'c:during(process.kill("leader"), 0.5)' 8
services typo.lua 'leader = { command = { "no-such-command" } }'
try ./typo.lua
expect_says "a command that cannot start names no followers" "$out" 'faults .*no node reported its role; check that'
expect_said "and is not exercised" 2 'never learned who leads \(last error: .*no-such-command'

services wrong.lua 'leader = { command = { "grep", "-q", "primary", "wrong-path" } }'
for role in leader follower followers; do
    scenario "c:during(process.kill('$role'), 0.5)" 8
    try ./wrong.lua s.lua
    expect_said "$role: a command that never succeeds is not exercised" 2 \
        'faults +unknown +harrow never learned who leads .*exited with status 2: grep: wrong-path'
done
services raises.lua 'leader = function() error "no such table" end'
try ./raises.lua
expect_said "nor is a function that always fails" 2 'never learned who leads .*no such table'
scenario 'c:during(partition.bridge(), 0.1) c:during(network.slow_link(), 0.1) c:during(partition.link(), 0.1)' 20
try ./wrong.lua s.lua
expect_none "a fault whose role is only its default needs no leader" "$(grep 'never learned' out.txt || true)"
services late.lua 'status = function(_, node)
  return { role = node.name == "store-1" and os.clock() > 9 and "leader" or "follower" } end'
scenario 'c:during(process.kill("follower"), 0.5) c:during(process.kill("leader"), 0.5)' 12
try ./late.lua
expect_said "a system may have no leader for a while" 0 'faults +valid .*had no leader for 5 s'
finish
