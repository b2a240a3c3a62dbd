#!/usr/bin/env bash
# Values that harrow gets indirectly: through __index, from a scenario's header, or as floats.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

from='local function from(base, own) return setmetatable(own or {}, { __index = base }) end'
go() { # what the scenario returns, options
    echo "$from return $1" >s.lua
    run run s.lua --seed 1 --no-report "${@:2}"
}
small='nodes = 1, time = 1, min_ops = 1, workload = register { rate = 30 }'
never='check("never", function() return false, "bad" end)'

go "from(from { checks = from { $never }, helper = print }, { $small })"
expect_run "a check is inherited over two levels, beside a helper" 1 'never +invalid'
go "from(function(_, key) return key == 'checks' and { $never } or nil end, { $small })"
expect_run "__index can be a function" 1 'never +invalid'
go "{ $small, checks = from(function(_, key) return ({ linearizable(), $never })[key] end) }"
expect_run "also for the elements of a list" 1 'never +invalid'
go "{ $small, checks = from(function() return false end, { $never }) }"
expect_run "unless it has a default for every key" 1 'never +invalid'
go "{ $small, workload = register(from(function() error('no such field') end, { rate = 30 })) }"
expect_status "a strict table works" 0
go "{ $small, operations = { from { at = 0.9, client = 1, f = 'read', key = 'a' } } }"
expect_status "listed operations run with a built-in workload" 0
while IFS='|' read -r fields message; do
    go "{ $small, $fields }"
    expect_run "harrow reads $fields" '(2|254)' "$message"
done <<'CASES'
workload = register(from { keys = -1 })|keys
workload = transactions(from { clients = -1 })|clients
workload = generator { from({ key = true }, { f = "read" }) }|the key of an operation
nemesis = every(from({ duration = {} }, { fault = process.kill(1) }))|duration
checks = { latency(from({ p99 = -1 }, { p50 = 1 })) }|p99
settings = from { nonsense = 1 }|nonsense
workload = register(from(function() while true do end end))|instructions
CASES

go "{ $small }"$'\n-- harrow: --set time=5' --time 2
expect_run "--time replaces the header's --set time" 0 ' 2(\.[0-9]+)? s'
go "{ $small }"$'\n-- harrow: --time 5' --set time=2
expect_run "--set time replaces the header's --time" 0 ' 2(\.[0-9]+)? s'

printf 'local unused\nreturn { %s }\n' "$small, checks = { $never }" >s.lua
run run s.lua --seed 1 --no-report --json
run shrink "$(field run <out.txt)" --runs 6
expect_said "a scenario that extends another is printed from its start" 0 '^return \{' '^  extends = "s.lua",'

cat >app.lua <<LUA
$from
local db = { settings = from { count = 1, version = { "2.0", "3.0" } } }
return { doc = "a test", tests = { "true" }, settings = { own = 1, level = { 1.0, 2.0 } },
  promises = function(s)
    return s.own == "1" and {} or error(table.concat({ s.db_count, s.db_version, s.own, s.level }, ",") .. ";")
  end,
  services = from { db = from { target = from(db), command = { "true" },
    settings = from { count = 1000, version = 3.0 } } } }
LUA
go '{ settings = { own = 4.0 } }' --target ./app.lua:level=2.0
expect_run "services inherit, and numbers are written as Lua writes them" 254 '1000,3\.0,4\.0,2\.0;'
finish
