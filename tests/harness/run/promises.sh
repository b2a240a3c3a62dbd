#!/usr/bin/env bash
# What a declared shape promises is checked, even if the target file has no `failover`. The systems are scripted.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "the promises of a shape" programs || finish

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
advice='only n1 ever led: if nothing replaces it, add `required = \{ 1 \}`'

system "$plain" 'n == 1' 'n == 1 and (t < 0.9 or t > 41)'
try "$takeover" 'process.pause(1)' 40
expect_said "a system that never fails over is invalid" 1 "majority_serves +invalid .*the limit is 31 s.*$advice" \
    'new_leader +invalid .*the limit is 30 s' '^note .*no `failover`, so harrow allows 30 s'
run run s.lua --target ./store.lua --seed 1 --no-report --json
expect_same_again "the stored run has the assumed time"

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
expect_said "a failover of 2.5 s is measured, with a margin" 0 'new_leader +valid .*add the line `failover = [89],`'

system "$fixed" 'n == 1'
try "$refusal" 'partition.isolate(1)' 3
expect_said "a primary that is cut off must not acknowledge writes" 1 'minority_refuses +invalid'
for fault in kill pause; do
    try "$refusal" "process.$fault { 2, 3 }" 3
    expect_said "nor after a $fault of its backups" 1 'minority_refuses +invalid .*its side \(n1\).*n2 n3 did not run'
done
try "$refusal" 'process.kill(2)' 3
expect_said "one backup is enough" 2 'minority_refuses +unknown +no write was sent to a minority'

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
run draw --target ./store.lua --seed 2
expect_says "a hunt allows the file's time and the length of the run" "$out" 'time = 8, settle = 9,|time = 12, settle = 13,'
finish
