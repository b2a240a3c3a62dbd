#!/usr/bin/env bash
# A target with `services`: the order of starts, jobs, restart policies, targets as services, and errors in the file.
# Tier: ci sim
# Tier: ci real-time local
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

world=${1:-sim}
can "services in the $world world" 'local|programs' || finish

cat >calm.lua <<'LUA'
return { time = 1, min_ops = 1, workload = register { rate = 20, clients = 1, keys = 1 } }
LUA

application() { # the fields of `services`
    cat >app.lua <<LUA
local function sh(script) return { "sh", "-c", script } end
local idle = { "sleep", "1000" }
return { doc = "an application", services = {
  cache = { target = "redis", serves = true },
  $1
} }
LUA
}
try() { # the fields of `services`, further options
    application "$1"
    rm -rf store
    run run calm.lua --target ./app.lua --world "$world" --seed 1 --no-report "${@:2}"
}
log_of() { cat store/*/"$1"/log; }
# shellcheck disable=SC2317
is_later() { [ "$(log_of "$1" | sed -n 1p)" -ge $(($(log_of "$2" | sed -n 1p) + $3)) ]; } # node, other node, ms

try 'slow = { command = sh "date +%s%3N; sleep 1; touch up; exec sleep 1000",
    ready = { command = { "test", "-e", "up" } } },
  job = { command = sh "date +%s%3N; sleep 1", once = true, after = { "slow" } },
  eager = { command = sh "date +%s%3N; exec sleep 1000", after = { slow = "started" } },
  app = { command = sh "date +%s%3N; exec sleep 1000", count = 2, after = { "job" } },'
expect_valid "$world: the operations of the serving service are the workload"
expect "$world: a job waits for the health check of its dependency" is_later job slow 900
expect "$world: a service waits until a job has ended" is_later app-2 job 900
expect "$world: a job runs once" [ "$(log_of job | wc -l)" -eq 1 ]
[ "$world" = local ] || expect "a service that only needs another one started does not wait" is_later job eager 800

try 'job = { command = sh "echo no such table; exit 3", once = true },'
expect_run "a job that fails ends the start" 254 'job exited by itself with status 3.*no such table'

flaky='command = sh "[ -e tried ] || { touch tried; exit 1; }; touch up; exec sleep 1000",
  ready = { command = { "test", "-e", "up" } }'
try "app = { $flaky, restart = 'on-failure' },"
expect_valid "$world: with a restart policy, a service may exit during the start"
try "app = { $flaky },"
expect_run "without one, that is an error" 254 'did not start: app exited'
[ "$world" = sim ] || finish

try 'a = { command = sh "sleep 2; exit 0", restart = "always" }, b = { command = sh "sleep 2; exit 7" },' --time 4
expect_run "one service's restart policy does not excuse another" 1 'no fault explains 2 exits; b at '
try 'seed = { command = { "sleep", "2" }, restart = "no" },' --time 4
expect_run "a service without a health check may complete" 0 'a job that has completed'

try 'app = { command = sh "echo Größe ≤ 上限; exit 3", once = true },'
expect_run "a last line outside ASCII stays intact" 254 'the end of app/log: Größe ≤ 上限'
try 'app = { command = sh "sleep 1; echo Error: no module; echo \"    at f\"; echo Node.js v18; exit 1" },' --json
expect_json "a crash of Node.js is named after its exception" 1 '.cause_id | contains("no module")'

starts_apart() { log_of app | awk 'NR > 1 {printf "%.1f ", ($1 - last) / 1000} {last = $1}'; }
try 'app = { command = sh "date +%s%3N; echo no URL >&2; exit 1", restart = "always", ready = 1, after = "cache" },'
expect_run "a crash loop ends the start" 254 'app exited.*no URL.*check its set-up. The logs are in'
sed -i '/no URL/d' store/*/app/log
expect_same "restarts back off, and the log is kept" "$(starts_apart)" '0.1 0.2 0.4 0.8 1.6 3.2 6.4 '
try 'app = { command = sh "while sleep 5; do wc -l <checks; done",
  ready = { command = sh "echo >>checks", interval = 20 } },' --time 50
expect_same "a health check runs as rarely as it says" "$(log_of app | sed -n 9p)" 3

cat >stop.lua <<'LUA'
return { time = 2, min_ops = 1, workload = register { rate = 20, clients = 1, keys = 1 },
  nemesis = function(cluster) cluster:during(process.terminate("app"), 0.5) end }
LUA
application 'app = { command = sh "trap \"sleep 15; echo drained; exit\" TERM; sleep 1000 & wait", stop_grace = 20 },'
rm -rf store
run run stop.lua --target ./app.lua --seed 1 --no-report
expect_same "a node has its stop_grace to shut down" "$status $(log_of app)" "0 drained"

cat >kill.lua <<'LUA'
return { time = 1, settle = 3, min_ops = 1, workload = register { rate = 20, clients = 1, keys = 1 },
  nemesis = function(cluster) sleep(0.5) cluster:kill("app") end }
LUA
after_kill() { # what the service does if it finds its old lock, its restart policy
    application "app = { command = sh '[ ! -e lock ] || { $1; }; touch lock; exec sleep 1000', restart = '$2' },"
    run run kill.lua --target ./app.lua --seed 1 --no-report
}
after_kill 'sleep 1; exit 1' always
expect_run "a restart policy does not excuse a crash loop" 1 'in app: recovers: app (keeps exiting|is down)'
after_kill 'rm lock; sleep 1; exit 1' always
expect_status "but it excuses one failed start" 0
after_kill 'sleep 3; exit 1' no
expect_run "a run does not end right after a restart" 1 'in app: exits'
after_kill 'exit 0' no
expect_run "a server that gives up with status 0 is not taken for a job" 2 'app exited with status 0 after a restart'

try 'a = { command = idle, logs = { failures = { "OOPS" } } }, b = { command = sh "echo OOPS; exec sleep 1000" },'
expect_status "a log pattern does not apply to another service" 0
try 'a = { command = idle }, b = { command = sh "echo OOPS; exec sleep 1000", logs = { failures = { "OOPS" } } },'
expect_run "but to its own" 1 'logs +invalid.*OOPS'

cat >pair.lua <<'LUA'
return {
  doc = "two nodes, of which the second leads",
  settings = { mode = { "plain", "fast", "safe" } },
  prepare = function(_, node) return node.id == 1 and { files = { note = "prepared\n" } } or { copy = 1 } end,
  node = function(cluster, node)
    local text = ("%d of %d %s"):format(node.id, cluster.size, cluster.settings.mode)
    return { argv = { "sh", "-c", "echo $TEXT $MORE $(cat note); exec sleep 1000" }, env = { TEXT = text } }
  end,
  setup = function() return { token = 7 } end,
  started = function(_, node) return select(2, process.run({ "pwd" }, { node = node })) == node.folder .. "\n" end,
  ready = function(cluster) return cluster.shared.token == 7 end,
  status = function() return { leader = 2, term = 1 } end,
}
LUA
cat >roles.lua <<'LUA'
return { time = 1, min_ops = 1, workload = register { rate = 20, clients = 1, keys = 1 },
  nemesis = function(cluster)
    sleep(0.5)
    assert(cluster:status(2).leader == 3 and cluster:status(3).role == "leader")
    cluster:during(process.pause(2), 0.1)
  end }
LUA
try 'pair = { target = require "pair", count = 2, settings = { mode = "fast" }, env = { MORE = "more" } },'
expect_same "a target as a service sees its own nodes and settings" \
    "0 2 of 2 fast more prepared" "$status $(log_of pair-2)"
rm -rf store
run run roles.lua --target ./app.lua:pair_mode=safe --seed 1 --no-report
expect_status "the numbers in its status count within the service" 0
expect_says "the command line overrides its settings" "$(log_of pair-1)" '1 of 2 safe'

cat >tiers.lua <<'LUA'
return {
  doc = "two front ends on some stores",
  kinds = { { name = "store", serves = false }, { name = "front", nodes = 2, after = "store" } },
  node = function(cluster, node)
    local text = ("%s %d of %d on %s"):format(node.kind, node.id, cluster.size, cluster.kinds.store[2].name)
    return { argv = { "sh", "-c", "date +%s%3N; echo " .. text .. "; sleep 1; touch up; exec sleep 1000" } }
  end,
  ready = function(_, node) return process.run({ "test", "-e", "up" }, { node = node }) == 0 end,
}
LUA
try 'db = { target = require "tiers", count = 4 },
  app = { command = sh "date +%s%3N; exec sleep 1000", after = "db" },'
expect_same "a target with kinds sees all its nodes" "0 store 1 of 4 on db-store-2, front 4 of 4 on db-store-2" \
    "$status $(log_of db-store-1 | tail -n 1), $(log_of db-2 | tail -n 1)"
expect "its kinds start in their order" is_later db-1 db-store-2 900
expect "and its dependents wait for all of them" is_later app db-2 900

while IFS='|' read -r fields message; do
    application "$fields"
    expect_refused "refuses $fields" "app.lua:[0-9]+: .*$message" run calm.lua --target ./app.lua
done <<'ROWS'
a = { comand = idle }|service a: unknown field 'comand'; did you mean 'command'
a = {}|service a: it needs a command, an image or a target
a = "etcd"|service a: write a table
a = { command = "sleep 1" }|service a: command must be a list
a = { command = idle, count = 15 }|16 nodes together
a = { command = idle, ready = "8080" }|ready must be the number of a TCP port
a = { command = idle, after = { "db" } }|there is no service 'db'
a = { command = idle, after = { "b" } }, b = { command = idle, after = { "a" } }|cycle: a, b, a
a = { command = idle, needs = "db" }|needs: there is no service 'db'
a = { command = idle, suite = true, ready = 80 }|a suite cannot have .ready
a = { command = idle, publish = { "80:x" } }|publish
a = { command = idle, status = 1 }|service a: status must be a function
a = { command = idle, upkeep = {} }|about a whole cluster
a = { command = idle, operations = {} }|add serves = true
a = { command = idle, count = 2 }, ["a-1"] = { command = idle }|a node of a has this name
a = { target = "kubernetes", count = 2 }|count must be at least 3
a = { target = "kubernetes" }, ["a-etcd"] = { command = idle }|needs the name a-etcd
a = { target = "kubernetes", leader = sh }|cannot have .leader
a = { target = { node = sh, kinds = { { name = "x" }, { name = "y" } } } }|only one kind may leave out
a = { target = { node = sh, kinds = { { name = "x" }, { name = "y", nodes = 1 } } } }|exactly one must serve
a = { target = "etdc" }|no shipped target file "etdc"
a = { target = "etcd", settings = { reads = "stale" } }|one of linearizable, serializable
a = { target = "etcd", settings = { read = 1 } }|no setting 'read'
}, logs = {|cannot have 'logs' at its top; move it into a service
ROWS
finish
