#!/usr/bin/env bash
# The results of a target with services: names of nodes, the service of a failure, and what each service owes.
# tests/trust/judge/ tests the definitions themselves.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"
can "the results of services" programs || finish

# The nodes only sleep. The data lives in the Lua state of the only client, and `age()` is about the time of the run.
target() { # statements that change the services
    cat >shop.lua <<END
local values, began = {}, os.clock()
local function age() return os.clock() - began end
local function runs(commands, id)
  return function(_, node)
    return { argv = { "sh", "-c", "echo hello; " .. (node.id == id and commands or ":") .. "; exec sleep 1000" } }
  end
end
local function ends(how, id) return runs("[ -e once ] || { : >once; sleep 1; echo giving up; " .. how .. "; }", id) end
local function led_by(leader)
  return function(_, node) return { role = node.id == leader() and "leader" or "follower", term = 1 } end
end
local first, works, loses = function() return 1 end, function() return true end, false
local store = { node = runs(), count = 3, failover = 1, status = led_by(first) }
local db = { node = runs() }
local app = { node = runs(), count = 2, after = { "store", "migrate" }, status = led_by(first) }
${1:-}
return { doc = "a test",
  services = { store = store, db = db, app = app, migrate = { command = { "true" }, once = true, after = { "db" } } },
  open = function() return {} end,
  operations = {
    read = function(_, key) return works() and ok(not loses and values[key] or nil) or fail "unavailable" end,
    write = function(_, key, value)
      if not works() then return fail "unavailable" end
      values[key] = value
      return ok()
    end,
  },
}
END
}
go() { # more checks, more fields of the scenario, options
    echo "return { time = 6, settle = 2, min_ops = 1, checks = { linearizable(), ${1:-} }, ${2:-}
      workload = register { keys = 1, clients = 1, rate = 10, mix = { read = 1, write = 1 } } }" >s.lua
    run run s.lua --target ./shop.lua --seed 1 "${3:---no-report}" "${@:4}"
}
during() { echo "nemesis = function(cluster) sleep(0.5) local f = cluster:start($1) sleep(4.5) cluster:stop(f) end,"; }

target
go 'stable_leader {}' '' --json --no-report
expect_run "two services with a leader each, and a finished job, are healthy" 0 'store: 0 elections.*; app: 0 elections'
expect_json "the JSON lists the services" 0 \
    '.services[-1] | [.name, .nodes, .serves] == ["app", ["app-1", "app-2"], true]'

causes=()
for change in 'app.node = ends("exit 3", 1)' 'db.node = ends("exit 3", 1)' 'app.node = ends("exit 3", 2)'; do
    target "$change"
    go '' '' --json --no-report
    causes+=("$(jq -c '[.service, .cause_id]' out.txt)")
done
expect_found "a cause names its service" '^\["db","in db: exits/crash: ' "${causes[1]}"
expect_same "a cause does not depend on the instance" "${causes[0]}" "${causes[2]}"
expect_run "the reason names the node and its log" 1 'in app: exits: .* app-2 at .*app-2/log'
run replay last --core app-3 --until 0.5
expect_run "a wrong node gets the list of names" 254 'name one of db .* app-1 app-2, or auto'
run replay last --core app-2 --until 0.5
expect_run "an option takes the name of a node" 0 'app-2\.core'

go '' '' --json --no-report
rm shop.lua
expect_same_again "a stored run is judged alike"
run check last
expect_run "a stored run keeps its names without the target file" 1 'in app: exits: .* app-2 at '
run report last --json
page=$(field report <<<"$out")
expect_found "the log is in the folder of its node" 'giving up' "$(cat "${page%/*}/app-2/log")"
expect_found "the page says where the failure lies" 'in the service.{0,40}app' "$(cat "$page")"
expect_found "the page has a lane for each leader" 'store: no leader.*app: no leader' "$(cat "$page")"
expect_none "a finished job is not drawn as down" "$(grep -o '"name":"migrate"' "$page")"
expect_none "no node has a number" "$(grep -Eo '.{9}\bn[1-7]\b.{9}' "$page" "${page%/*}/logs.txt")"

target 'app.restart, app.node = "always", ends("exit 3", 2)' && go
expect_run "a restart policy declares exits" 0 'restart policy'
target 'app.restart, db.node = "always", ends("exit 3", 1)' && go
expect_run "but not those of another service" 1 'why +in db: exits'
target 'app.restart, app.node = "always", ends("kill -SEGV $$", 2)' && go
expect_run "and no memory fault" 1 'why +in app: exits'

target 'loses = true' && go
expect_run "a wrong answer is only seen through a service" 1 'why +seen through app: linearizable'
run hunt s.lua --target ./shop.lua --seeds 1..1 --no-shrink --json
expect_json "so says a hunt" 1 '.failures[0] | .seen_through == ["app"] and (has("service") | not)'

resigns='led_by(function() return age() < 3 and 1 end)'
target "app.status = $resigns" && go
expect_run "the leader of another service does not count" 1 'why +in app: recovers: there is no leader'
target "app.status, store.status = $resigns, $resigns works = function() return age() < 3 end"
no_calls='extra_reads = false,' # the clients of last calls would lack the data
go 'throughput { at_least = 9 }' "$no_calls"
expect_run "the dependency is named first" 1 'why +in store: recovers: there is no leader.*app has not recovered either'
target 'app.status = led_by(function() return age() < 3 and 1 or 2 end)' && go 'stable_leader {}'
expect_run "an election counts in its own service" 1 'why +in app: stable_leader: 1 election'

two_leaders='led_by(function() return age() < 3 and 1 or 2 end)'
target "store.rules, app.status = 'raft', $two_leaders" && go
expect_run "rules do not apply to another service" 0 'verdict +valid'
target "store.rules, store.status = 'raft', $two_leaders" && go
expect_run "but to their own" 1 'why +in store: terms: store-1 and store-2 both led term 1'

# The nodes are db, migrate, store-1 to store-3, app-1 and app-2.
target 'works = function() return age() < 1.5 or age() > 4.5 end'
go 'available { within = 2, during = true }' "$(during 'process.pause(1)')"
expect_run "nothing is owed without the only database" 0 'verdict +valid'
go 'available { within = 2, during = true }' "$no_calls $(during 'process.pause(4)')"
expect_run "but without one node of three" 1 'why +seen through app: available'
target 'app.needs, app.serves, works = { "store" }, true, function() return age() < 1.5 or age() > 4.5 end'
go 'available { within = 2 }' "$no_calls $(during 'process.pause(1)')"
expect_run "a fault on a service that is not needed excuses nothing" 1 'why +seen through app: available'
go 'available { within = 2 }' "$no_calls $(during 'process.pause(4)')"
expect_run "but one on a service that is" 0 'verdict +valid'

target
go '' 'nemesis = timeline { { "kill", at = 1, nodes = 1, forever = true } },'
expect_run "the only database cannot be destroyed" 254 'db cannot be killed permanently, .* is 1 of db'
go '' "$(during 'disk.wipe(1)')"
expect_run "nor wiped" 2 'db cannot be wiped or truncated, because a quorum is 1 of db'

go 'minority_refuses {}'
expect_run "a check that cannot judge is refused" 254 'minority_refuses: each service has its own majority'
go 'new_leader { service = "db" }'
expect_run "as is a service without roles" 254 'the service db has neither'
go 'lag { entries = 1, service = "bd" }'
expect_run "and an unknown one" 254 "there is no service 'bd'; the target has db, store, app"
go 'new_leader { quorum = 3 }'
expect_run "and a quorum that is too large" 254 'quorum is 3, but the service app has only 2'
finish
