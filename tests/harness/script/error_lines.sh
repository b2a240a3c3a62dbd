#!/usr/bin/env bash
# An error about a field or a generator names the line that is marked "here", or no line if none is marked.
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

command=(run ./s.lua --seed 1 --time 1 --no-report)
fails() { # what, message, the lines of the file
    printf '%s\n' "${@:3}" >s.lua
    run "${command[@]}"
    expect_said "$1" 254 "s.lua$(awk '/-- here/ { print ":" NR }' s.lua): .*$2"
}
w='workload = register {},'

fails "a local table" 99 "local small = { $w nodes = 3 }" "local big = { $w nodes = 99 } -- here" \
    'if param("big", true) then return big end' "return { $w nodes = 5 }"
fails "a key in brackets" 99 "return { $w" '["nodes"] = 99, -- here' '}'
fails "NaN" time "return { $w" 'time = 0 / 0, -- here' 'nodes = 3 }'
fails "the assignment that ran" 99 "local s = { $w nodes = 3 }" 's.nodes = 99 -- here' \
    'if false then s.nodes = 5 end' 'return s'
fails "an upvalue" 99 "local s = { $w }" 'local function grow()' 's.nodes = 99 -- here' 'end' 'grow()' 'return s'
fails "a nested table" latency 'local net = {' 'latency = "x", -- here' '}' "return { $w network = net }"
fails "a table of several lines" netwrk "return { $w" 'netwrk = { -- here' 'latency = 0.1,' '},' '}'
fails "a call of several lines" nemsis "return { $w" 'nemsis = every { -- here' 'fault = process.kill(1),' '},' '}'
fails "a function of several lines" nemsis "return { $w" 'nemsis = function() -- here' 'sleep(1)' 'end }'
fails "the key of an older table" netwrk 'local net = {}' "return { $w" 'netwrk = net, -- here' '}'
fails "a field that is left out" heartbeat "return { $w" 'cluster = { -- here' 'election_timeout = 0.01 } }'
for workload in register bank generator; do
    fails "an option of $workload" clients "return { workload = $workload {" 'clients = 0, -- here' '} }'
done
fails "an option of a schedule" mn "return { $w nemesis = every {" 'mn = 1, -- here' 'fault = process.kill(1) } }'
fails "a listed operation" earlier "return { $w operations = {" '{ at = 2, client = 1, f = "read" },' \
    '{ at = 1, client = 1, f = "read" }, -- here' '} }'
fails "a fault of anything" kil "return { $w nemesis = anything {" 'faults = { "kil" }, -- here' '} }'
fails "a setting of the target" zz "return { $w settings = {" 'process = false,' 'zz = 1, -- here' 'zzz = 1 } }'
regions="return { $w nodes = 2, network = { regions = { names = { 'a', 'b' }, placement = { 'a', 'b' },"
fails "a matrix" 'one row for each' "$regions" 'rtt = { -- here' '{ 0, 1 },' '} } } }'
fails "a row of a matrix" 'row 2: element 1' "$regions" 'rtt = { -- here' '{ 0, 1 },' '{ "x", 0 },' '} } } }'
fails "generated text has no line" 99 "return drawn('\\n\\nreturn { $w nodes = 99 }')"
fails "nor has a file that runs long" 99 "local s = { $w nodes = 3 }" 'for _ = 1, 1e6 do end' 's.nodes = 99' 'return s'

printf '%s\n' "return { $w" 'nodes = 99 }' >other.lua
echo 'return require "other"' >s.lua
expect_refused "a required file" 'run: [./]*other.lua:2: ' "${command[@]}"
echo 'return { a = 1 b = 2 }' >other.lua
expect_refused "whose hint is printed once" "near 'b'; is a comma missing before it.$" "${command[@]}"

for result in '{ f = "read", kye = 1 }' '{ { f = "read", key = {} } }' '{ f = "cas", key = 1, value = 1 }' 7; do
    fails "a generator function that returns $result" operation '' "local function g() return $result end -- here" \
        'return { workload = gen.limit(5, g) }'
done
fails "a constant operation" kye 'return { workload = gen.mix {' 'gen.repeated { f = "read", key = 1 },' \
    'gen.repeated { f = "read", kye = 1 }, -- here' '} }'
fails "too few clients" gen.reserve 'return { workload =' 'gen.reserve(99, { f = "read" }, {}) } -- here'
fails "a function of gen.map" gen.map 'return { workload = gen.map(' 'function() end, -- here' '{ f = "read" }) }'

command=(moments ./s.lua)
t='doc = "x", node = print, ready = print, open = print, operations = { read = print },'
fails "a target in a local table" failover "local a = { $t" '["failover"] = "x" } -- here' \
    'if a then return a end' 'return { failover = 1 }'
fails "an element of a target's list" nodes "return { $t kinds = {" '{ name = "a", nodes = 1 },' '{ name = "b",' \
    'nodes = "x" }, -- here' '} }'
fails "a service" count 'local db = { target = "etcd",' 'count = "x" } -- here' 'return { services = { db = db } }'
db='return { doc = "x", services = { db = {'
fails "a service's target" 'not a bundled protocol' "$db" 'target = "raft", -- here' '} } }'
fails "its dependency" 'no service' "$db target = 'redis'," 'after = { "x" }, -- here' '} } }'
for key in appendfsync fsnc; do
    fails "its setting $key" $key "$db target = 'redis', settings = {" "$key = 'x', -- here" '} } } }'
done
printf '%s\n' "return { $t" 'failover = "x" }' >other.lua
echo "$db target = require 'other' } } }" >s.lua
expect_refused "a field that it takes from a required file" 'other.lua:2: service db: failover' "${command[@]}"
finish
