#!/usr/bin/env bash
# A declared shape tells a defect from a design. A result that rests on a guess names the missing declaration.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

can "declared shapes" programs || finish

# Both conditions are Lua, and may use the node `n` and the time `t`. The first may use the key's `shard`, too.
system() { # SHAPE, WHEN A REQUEST FAILS, WHEN A NODE LEADS
    cat >store.lua <<END
local function shard_of(key) return tonumber(key:match "%d+") % 2 + 1 end
local function serve(node, key)
  local n, t, shard = node.id, os.clock(), shard_of(key)
  answered_by(node)
  return ($2) and info("broken") or ok()
end
return { doc = "a test", shape = $1,
  node = function() return { argv = { "sleep", "1000" } } end, ready = function() return true end,
  status = function(_, node)
    local n, t = node.id, os.clock()
    return { role = (${3:-n == 1}) and "leader" or "follower", term = 1 }
  end,
  open = function(_, node) return node end, operations = { read = serve, write = serve } }
END
}
try() { # CHECK, FAULT
    echo "return { nodes = 4, time = 6, settle = 2, min_ops = 1, workload = register { rate = 40 }, checks = { $1 },
      ${2:+nemesis = function(c) sleep(1) c:during($2, 4) end} }" >s.lua
    run run s.lua --target ./store.lua --seed 1 --no-report
}
available='available { within = 2 }'
groups='serves = "all", leaders = "one", groups = { { nodes = { 1, 2 } }, { nodes = { 3, 4 } } }'
shards="{ $groups, group_of = shard_of }"

system "$shards" 'shard == 2 and t > 1 and t < 5' 'n % 2 == 1'
try "$available"
expect_said "one shard does not hide the outage of another" 1 'available +invalid +group 2 \(n3 n4\)'
run check last
expect_said "also in the stored run" 1 'available: group 2 '
system "{ $groups }" 'shard == 2 and t > 1 and t < 5' 'n % 2 == 1'
try "$available"
expect_said "without group_of, the result asks for it" 0 'judged together.*group_of'

system "$shards" 'n == 2 and shard == 2 and t > 3' 'n % 2 == 1'
try "$available"
expect_said "each node must serve each shard" 1 'recovers +invalid .* through n2'
system "$shards" false 'n == 1 or n == 3 and t < 1 or n == 4 and t > 5'
try 'new_leader { within = 2 }'
expect_said "each group needs its own leader" 1 'new_leader +invalid +group 2 '
system "$shards" false 'n == 1 or n == 3 and t < 5'
try "$available"
expect_said "also at the end" 1 'there is no leader among n3 n4'

system "$shards" 'shard == 2 and t > 0.5 and t < 5.5' 'n % 2 == 1'
try 'majority_serves { within = 7 }' 'clock.skew(3, { offset = 0.001 })'
expect_said "one shard does not exercise the check for another" 2 'group 2 [^;]*served no write'
system '{ groups = { { nodes = { 1, 2 }, serves = { 1, 2 } }, { nodes = { 3, 4 }, serves = { 3, 4 } } } }' \
    'shard ~= (n + 1) // 2' 'n % 2 == 1'
try "$available"
expect_status "without group_of, no node must serve the keys of another shard" 0

system '{ serves = { 1, 2, 3 } }' 'n == 4'
try "$available"
expect_status "a witness need not serve" 0
system '{ serves = "all" }' 'n == 4'
try "$available"
expect_said "a broken node must" 1 'recovers +invalid .* through n4'
system nil 'n == 4'
try "$available"
expect_says "a guess about that says so" "$out" 'guessed which nodes must serve'

for row in '0 { leaders = "any" }' '1 { leaders = "one" }' '2 nil'; do
    system "${row#* }" false 'n < 3'
    try "$available"
    expect_status "two leaders with the shape ${row#* }" "${row%% *}"
done

for row in '1 { quorum = 2 }' '1 { voters = { 1, 2, 3 } }' '2 { voters = { 2, 3, 4 } }' '2 nil'; do
    system "${row#* }" 't > 1 and t < 5'
    try 'majority_serves { within = 2 }' 'process.pause { 3, 4 }'
    expect_status "an outage without n3 and n4, with the shape ${row#* }" "${row%% *}"
done

while IFS='|' read -r shape message; do
    system "$shape" false
    try "$available"
    expect_says "$shape is refused" "$err" "store.lua.*$message"
done <<END
{ leader = "one" }|did you mean 'leaders'
{ serves = { 5 } }|the numbers 1 to 4
{ quorum = 5 }|impossible with 4 voters
{ group_of = shard_of }|needs .groups.
{ $groups, group_of = function() return 0 end }|return the name of a group
END
finish
