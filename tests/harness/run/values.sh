#!/usr/bin/env bash
# A run is valid only if its values were looked at: answers that are no values, keys that nobody reads, filters that
# match nothing, and nodes without load.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenario() { # FIELDS, options
    echo "return { nodes = 3, time = 2, settle = 2, min_ops = 1, $1 }" >s.lua
    run run s.lua --seed 1 --no-report "${@:2}"
}
steps() { echo "workload = generator { clients = 1, gen.stagger(0.05, gen.cycle { $1 }) }"; }

scenario "$(steps '{ f = "write", key = "k", value = { id = 1 } }')"
expect_said "a table with fields does not become an empty list" 254 "field 'id' cannot be a value"
scenario "$(steps '{ f = "write", key = "K", value = 1 }, { f = "read", key = "k" }'),
  nemesis = function(c) sleep(1) c:kill(1) end"
expect_said "reads of other keys do not test writes" 2 '^why +linearizable: .*no reads of a changed key'
scenario 'workload = register {}, checks = { available {} }'
expect_said "a service-level check does not look at values" 0 '^why .*no check looked at the values'

filter() { # FILTER [STATEMENT]
    scenario "workload = register {}, checks = { check('none', function(h)
      for _ in h:ops { $1 } do return false end ${2:-} return true end) }"
}
filter 'status = "OK"'
expect_said "a filter needs a status that exists" 2 '^why +none: s.lua:2: .*status'
filter 'f = "raed"'
expect_said "a misspelled function judges nothing" 2 '^why +none: .*no operation has f = "raed"'
filter 'key = "K"' 'h:op(1)'
expect_said "if the check saw other operations, that is a remark" 0 'none +valid +no operation has key = "K"'
filter 'f = "read", status = "pending"'
expect_status "a check may require that nothing matches" 0
filter 'status = "pending"' 'h:judged(0) do return nil, "too short" end'
run run s.lua --seed 1 --no-report --json
expect_said "a function can say that it was not exercised" 2 '"not_exercised": *true'

can "target files" programs || finish

# The store is a variable of the only client. After its tenth write, reads return LATER.
toy() { # LATER [CAS [FIELDS]]
    echo "local value, writes = nil, 0
      return { doc = 'a toy', node = function() return { argv = { 'sleep', '1000' } } end, ${3:-}
        ready = function() return true end, leader = function() return 1 end, open = function() return {} end,
        operations = { write = function(_, _, new) answered_by(1) value, writes = new, writes + 1 return ok() end,
          cas = function() answered_by(1) return ${2:-ok()} end,
          read = function() answered_by(1) if writes == 10 then return $1 end return ok(value) end } }" >toy.lua
}
write='{ f = "write", key = "k", value = 1 }'
pairs=$(steps "$write, { f = 'read', key = 'k' }")
toy 'ok(value)' && scenario "$pairs" --target ./toy.lua
expect_said "nodes without load are named" 0 'load +valid .*; no load went to n2, n3$'
for decoder in json.decode json.unpack base64.decode; do
    toy "ok($decoder('?'))" && scenario "$pairs" --target ./toy.lua
    expect_said "what $decoder cannot decode is not just a failed read" 2 '^why +load: 1 answer could not be decoded'
done
run check last
expect_said "a stored run keeps the kind of that error" 2 '1 answer could not be decoded'
toy 'fail(select(2, json.decode("<h1>busy")))' && scenario "$pairs" --target ./toy.lua
expect_status "a refusal need not be JSON" 0
toy 'ok { error = "corrupt" }' && scenario "$pairs" --target ./toy.lua
expect_said "an object after proper values is the system's answer" 1 'corrupt.*which nobody had written'
scenario "$(steps "gen.limit(10, gen.repeated($write)), { f = 'read', key = 'k' }")" --target ./toy.lua
expect_said "as the first answer, it is the file's error" 2 "^why +target: .*field 'error'"
toy 'ok(false)' && scenario "$pairs" --target ./toy.lua
expect_said "and so is a boolean" 2 '^why +target: .*a boolean cannot be a value'

swaps=$(steps "$write, { f = 'cas', key = 'k', value = { 1, 1 } }")
sometimes='writes == 10 and fail("mismatch") or ok()'
toy 'ok(value)' "$sometimes" && scenario "$swaps" --target ./toy.lua
expect_said "a cas must not be refused while it matches" 2 '^why +linearizable: .*a cas, was refused'
toy 'ok(value)' "$sometimes" 'promises = { reads = "stale" },' && scenario "$swaps" --target ./toy.lua
expect_status "unless reads may be stale" 0

echo "local set = {}
  return { doc = 'forgets its first element', node = function() return { argv = { 'sleep', '1000' } } end,
    ready = function() return true end, leader = function() return 1 end, open = function() return {} end,
    promises = { reads = 'stale' }, operations = {
      read = function() return ok { table.unpack(set, #set > 20 and 2 or 1) } end,
      ['set-add'] = function(_, _, element) set[#set + 1] = element return ok() end } }" >toy.lua
scenario 'workload = set { keys = 1, clients = 1, rate = 50 }, checks = { check("set-full") }' --target ./toy.lua
expect_said "reads that may be stale have still seen an element" 1 \
    '^why +set-full: .*a read that lacks it; left out: [0-9]+ reads \(allowed to be stale\)'
finish
