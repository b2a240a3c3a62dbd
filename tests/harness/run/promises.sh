#!/usr/bin/env bash
# What a declared shape promises is checked, even if the target file has no `failover`. The systems are scripted.
# Tier: check
# Tier: nightly measured
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "the promises of a shape" programs || finish

if [ "${1:-}" = measured ]; then
    cp "$tree"/tests/trust/toy/toy.{lua,py} .
    check_toy() { # FIELDS, OPTION...
        echo "local t = require 'toy'
          t.shape = { leaders = 'one', serves = 'any' }
          t.operations = { read = t.operations.read, write = t.operations.write }
          t.list_members, t.add_member, t.remove_member, t.promote_member, t.starts_before_add = nil
          $1
          return t" >store.lua
        run target check store.lua --world sim "${@:2}"
    }
    check_toy 't.failover = nil'
    expect_said "target check measures the failover" 0 '^ok +failover +it took [0-2]\.[0-9] s' 'file: failover = [3-9],'
    check_toy 't.failover = 0.1'
    expect_said "and holds the system to a declared one" 1 '^failed +failover .*the limit is 0\.1 s'
    check_toy 't.shape.required = { 1 }' --set nodes=3
    expect_said "its last line keeps the number of nodes" 0 'harrow hunt --target store.lua --set nodes=3$'
    expect "a fixed primary has no such step" [ "$(grep -c '^[a-z]* *failover' out.txt)" = 0 ]
    check_toy 't.operations = { store = t.operations.write }'
    expect_said "a target without known operations skips the step aloud" 0 '^skipped +failover '
    check_toy 't.shape.required = { "n1" }'
    expect_said "a wrong shape is no fault of a node" 1 'write the number of a node' '^Correct what the message names'
    finish
fi

# The fault begins at 1 s. The last three arguments are Lua, and may use the node `n` and the time `t`.
system() { # FIELDS, WHEN A NODE LEADS, WHEN IT SERVES, ITS INDEX
    cat >store.lua <<END
local function write(node)
  local n, t = node.id, os.clock()
  answered_by(node)
  return (${3:-$2}) and ok() or retry("not the leader")
end
return { doc = "a test", $1
  node = function() return { argv = { "sleep", "1000" } } end, ready = function() return true end,
  status = function(_, node)
    local n, t = node.id, os.clock()
    return { role = ($2) and "leader" or "follower", applied = math.floor(${4:-10 * t}) + 1 }
  end,
  open = function(_, node) return node end, operations = { write = write, read = function() return ok() end } }
END
}
try() { # CHECKS, FAULT, SECONDS
    echo "return { nodes = 3, time = $3 + 3, min_ops = 1, client = { timeout = 1 }, checks = { $1 },
      workload = register { rate = 10, clients = 3, mix = { write = 1 } },
      nemesis = function(c) sleep(1) c:during($2, $3) end }" >s.lua
    run run s.lua --target ./store.lua --seed 1 --no-report
}
plain='shape = { leaders = "one", serves = "any" },'
fixed='shape = { leaders = "one", serves = "any", required = { 1 } },'
takeover='new_leader { optional = true }, majority_serves { optional = true }'
refusal='minority_refuses { optional = true }'
advice='only n1 ever led: if nothing replaces it, add .required = \{ 1 \}'

system "$plain" 'n == 1' 'n == 1 and (t < 0.9 or t > 41)'
try "$takeover" 'process.pause(1)' 40
expect_said "a system that never fails over is invalid" 1 "majority_serves +invalid .*the limit is 31 s.*$advice" \
    'new_leader +invalid .*the limit is 30 s' '^note .*no .failover., so harrow allows 30 s'
run run s.lua --target ./store.lua --seed 1 --no-report --json
expect_same_again "the stored run has the assumed time"

system "$plain failover = 1," 'n == 1' 'n == 1 and (t < 0.9 or t > 7.5)'
try "$takeover" 'process.pause(1)' 6
expect_said "the advice also comes with a declared failover" 1 "new_leader +invalid .*$advice"

system "$plain" 'n == 1' 'n == 1 and (t < 0.9 or t > 7.5)'
try "$takeover" 'process.pause(1)' 6
expect_said "after a shorter fault, it is not valid either" 2 "majority_serves +unknown .*$advice"

system "$fixed" 'n == 1' 'n == 1 and (t < 0.9 or t > 7.5)'
try "$takeover" 'process.pause(1)' 6
expect_said "a declared primary owes no failover" 0 'new_leader +valid +not checked: nothing replaces the leader'

system "$fixed" 'n == 1' 'n == 1 and (t < 0.9 or t > 41)'
try "$takeover" 'process.pause(3)' 40
expect_said "but it must serve without one of two backups" 1 'majority_serves +invalid'

system '' 'n == 1' 'n == 1 and (t < 0.9 or t > 7.5)'
try "$takeover, $refusal" 'process.pause(1)' 6
expect_said "a guessed shape promises nothing" 0 'minority_refuses +valid +not checked' 'new_leader +valid +not checked'

system "$plain" 'n == 1 and t < 1 or n == 2 and t > 3.5'
try "$takeover" 'process.pause(1)' 6
expect_said "a failover of 2.5 s is within the default" 0 'new_leader +valid .*the limit is 30 s$'

system '' 'n == 1 and t < 1 or n == 2 and t > 9'
try 'new_leader {}, majority_serves {}' 'process.pause(1)' 12
expect_said "the default is the same without a shape, and for a check that is not optional" 0 \
    'new_leader +valid .*the limit is 30 s' 'majority_serves +valid .*the limit is 31 s'

system "$fixed" 'n == 1'
try "$refusal" 'partition.isolate(1)' 3
expect_said "a primary that is cut off must not acknowledge writes" 1 'minority_refuses +invalid'
sed -i 's/write = write/enqueue = write/' store.lua
sed -i 's/register { .*/generator { clients = 3, gen.rate(10, function() return { f = "enqueue" } end) },/' s.lua
run run s.lua --target ./store.lua --seed 1 --no-report
expect_said "nor must a broker accept elements" 1 'minority_refuses +invalid'
system "$fixed" 'n == 1'
for fault in kill pause; do
    try "$refusal" "process.$fault { 2, 3 }" 3
    expect_said "nor after a $fault of its backups" 1 'minority_refuses +invalid .*its side \(n1\).*n2 n3 did not run'
done
try "$refusal" 'process.kill(2)' 3
expect_said "one backup is enough" 2 'minority_refuses +unknown +no write was sent to a minority'

sed -i 's/answered_by(node)/answered_by(1)/' store.lua
try "$refusal" 'partition.isolate(3)' 3
sed -i 's/timeout = 1/&, pinned = "side"/' s.lua
run run s.lua --target ./store.lua --seed 1 --no-report
expect_said "a driver may avoid the minority" 2 'minority_refuses +unknown .*pinned, but.*cut off the node that it'
echo "return drawn [[$(cat s.lua)]]" >generated.lua
run run generated.lua --target ./store.lua --seed 1 --no-report
expect_says "which a hunt cannot change" "$out" 'minority_refuses +valid +not checked: .*a driver chooses the node'

system 'shape = { leaders = "any", serves = "all", quorum = 1 },' true
try "$refusal" 'process.pause { 2, 3 }' 3
expect_said "a node that is a quorum by itself is no minority" 0 'minority_refuses +valid +not checked'

primary='shape = { leaders = "one", serves = "any", voters = { 1 } },'
system "$primary" 'n == 1' '' '(n == 2 and t > 1 and t < 3.5) and 10 or 10 * t'
try 'catches_up { within = 1.5 }, lag { entries = 40 }' 'process.pause(2)' 2
expect_said "a replica without a vote catches up" 0 'catches_up +valid +no node without' 'lag +valid +n2 was'
system "$primary" 'n == 1' '' '(n == 2 and t > 1) and 10 or 10 * t'
try 'catches_up { within = 1.5 }, lag { entries = 20 }' 'process.pause(2)' 2
expect_said "and is invalid if it does not" 1 'catches_up +invalid +n2 had no fault' 'lag +invalid +n2 was'

system "$plain recovery = 1," 'n == 1 and (t < 1 or t > 8)' 'n == 1'
echo 'return { nodes = 3, time = 3, settle = 20, min_ops = 1, checks = { available {} },
  workload = register { rate = 10, mix = { write = 1 } } }' >s.lua
run run s.lua --target ./store.lua --seed 1 --no-report
expect_said "a recovery that only the scenario allows is named" 0 \
    "recovers +valid .*exceeds the target file's .recovery. of 1 s, but the scenario allows 20 s"
run draw --target ./store.lua --set episodes=false --set time=8
expect_says "a hunt allows the file's time and the length of a storm" "$out" 'time = 8, settle = 9,'
run draw --target ./store.lua --set episodes=true
expect_says "or that of the longest strike" "$out" 'settle = 17,'
finish
