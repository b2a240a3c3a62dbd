#!/usr/bin/env bash
# One rule judges all programs (harness/run/judge/exit_excuses.c). Each kind of program has each kind of failure:
# without a fault, during a fault that hits only an unrelated service, and because of a fault that reaches it.
# Tier: ci servers
# Tier: ci client
# Tier: ci task
# Tier: check others
# shellcheck disable=SC2016,SC2317 # the nodes' shells expand the variables; the argument names a function
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
can "the failures of programs" 'programs|fuse' || finish
# shellcheck source=tests/harness/worlds/cluster/pods.bash
. "$tree/tests/harness/worlds/cluster/pods.bash"
cp -r "$tree/targets/clients/python/harrow_client" "$tree/tests/trust/servers/faulty_client.py" .
write_service() { # as write_target, but it need not be a pod
    write_target "$@"
    sed -i 's/{ cache, data }/{ data }/' app.lua
}

# Runs s.lua on app.lua. The result is "valid", or else the checks that have the run's verdict, joined by "+". A "?"
# marks an unknown one.
expect_result() { # what, the result
    rm -rf store
    run run s.lua --target ./app.lua --seed 1 --no-report --json
    local got
    got=$(jq -r '.verdict as $v | if $v == "valid" then $v else
        [.checks[] | select(.verdict == $v) | .name + {unknown: "?"}[$v]] | sort | join("+") end' out.txt)
    if [ "$got" = "$2" ]; then ok "$1: $2"; else not_ok "$1: $2" "$got"$'\n'"$err"; fi
}

bystander='other = { image = "app.tar", serves = false, mounts = { data },
  command = { "sh", "-c", "while :; do echo >>/data/log; sleep 0.3; done" } }'

declare -A scripts=(
    [plain-exit]='echo "cannot go on"; exit 1'
    [fatal-exit]='echo "fatal: the pool is corrupt"; exit 1'
    [panic]='echo "panic: two orders have one key"; exit 2'
    [network-error]='echo "panic: dial tcp 10.0.0.2:5432: connect: connection refused"; exit 2'
    [assertion]='echo "app: log.c:63: append: Assertion \`count == 0'"'"' failed."; exit 134'
    [runtime-error]='echo "panic: runtime error: index out of range [3] with length 3"; exit 2'
    [dead-thread]='echo "Exception in thread \"pool-1\" java.lang.IllegalStateException: closed"'
    [dead-worker]='echo "Exception in thread \"pool-1\" java.net.ConnectException: Connection refused"'
    [dead-child]='printf "%s\n" "Process Process-1:" "Traceback (most recent call last):" "KeyError: 7"'
    [memory-error]='echo "panic: runtime error: invalid memory address or nil pointer dereference"; exit 2'
    [crash-loop]='rm /data/failed; exit 1'
)

write_server() { # its kind, the failure, the command after which it fails
    local script="[ -e /tmp/failed -o -e /data/failed ] && exec sleep 999; $3; ${scripts[$2]}; exec sleep 999"
    local program="sh([=[$script]=])"
    case $1 in
    node) write_service 'restart = "no", ready = function() return true end' "$program" "$bystander" ;;
    container) write_service 'pod = {}' "$program" "$bystander" ;;
    sidecar)
        write_service 'pod = { sidecars = { { name = "proxy" } } }' \
            "sh('sleep 999', { mounts = { data },
              sidecars = { sh([=[$script]=], { name = 'proxy', image = 'app.tar', mounts = { data } }) } })" \
            "$bystander"
        ;;
    esac
}

write_errors() { # a service, from when, for how long
    echo "return { time = 3, settle = 3, disk_faults = true,
      nemesis = function(c) sleep($2) c:during(disk.error('$1', { write = 1 }), $3) end }" >s.lua
}

# The columns are for a node, and for the others, which have a restart policy: first without a fault, then with one.
servers() {
    local failure node other node_reached other_reached kind wanted reached
    local later='sleep 1; echo >/data/failed'
    local at_error='[ -e /data/log ] && sleep 1 || while echo >>/data/log; do sleep 0.1; done
      sleep 0.5; echo >/data/failed'
    while read -r failure node other node_reached other_reached; do
        for kind in node container sidecar; do
            wanted=$other reached=$other_reached
            [ "$kind" = node ] && wanted=$node reached=$node_reached
            write_server "$kind" "$failure" "$later"
            echo 'return { time = 3, settle = 3 }' >s.lua
            expect_result "$kind, $failure, no fault" "$wanted"
            write_errors other 0 2
            expect_result "$kind, $failure, a fault elsewhere" "$wanted"

            write_server "$kind" "$failure" "$at_error"
            write_errors web 1 0.3
            expect_result "$kind, $failure, a failed write" "$reached"
        done
    done <<'END'
plain-exit     exits           valid       valid           valid
fatal-exit     exits           exits       valid           valid
panic          exits+logs      exits+logs  valid           valid
network-error  exits+logs      valid       valid           valid
assertion      exits           exits       valid           valid
runtime-error  exits+logs      exits+logs  valid           valid
dead-thread    logs            logs        valid           valid
dead-worker    logs            logs        valid           valid
dead-child     logs            logs        valid           valid
memory-error   exits+logs      exits+logs  logs            logs
crash-loop     exits+recovers  recovers    exits+recovers  recovers
END
}

write_client() { # the arguments of faulty_client.py, as Lua
    write_service 'ready = 80' "sh('true' .. serve)" "$bystander"
    sed -i "s|tests = false,|operations = { 'get' }, upkeep = { task = 'client' }, client = function()\\
  return { argv = { 'python3', '-BS', './faulty_client.py', $1 }, shared = true } end,|" app.lua
}

write_scenario() { # a fault or nil, for how long, a further nemesis
    cat >s.lua <<END
local fault = $1
return { time = 4, settle = 4, min_ops = 5, client = { timeout = 0.5 },
  workload = generator { clients = 2, gen.rate(10, gen.repeated { f = "get", key = "k" }) },
  checks = { check("anything", function() return true end) },
  nemesis = { ${3:-} fault and function(c) c:during(fault, $2) end or nil } }
END
}

clients() { # get or task, a further nemesis
    local failure unexcused reached
    while read -r failure unexcused reached; do
        write_client "'$failure', '$1', 'anyway'"
        write_scenario nil 0 "$2"
        expect_result "$1, $failure, no fault" "$unexcused"
        write_scenario 'process.kill("other")' 2 "$2"
        expect_result "$1, $failure, a fault elsewhere" "$unexcused"

        write_client "'$failure', '$1', 'at-error'"
        write_scenario 'process.kill("web")' 1 "$2"
        expect_result "$1, $failure, a dead server" "$reached"
    done
}

table='plain-exit      valid            valid
fatal-exit      client_programs  valid
exception       valid            valid
network-error   valid            valid
assertion       client_programs  client_programs
nil-pointer     client_programs  client_programs
dead-thread     client_programs  client_programs
dead-worker     client_programs  client_programs
memory-error    client_programs  client_programs
hang            client_programs  client_programs'

client() {
    clients get '' <<END
$table
late-assertion  client_programs  client_programs
END
    write_client "'none', 'get', 'anyway'"
    sed -i "s|'true'|'echo >/data/log'|" app.lua # a power loss needs a file
    for fault in 'process.pause("web")' 'disk.power_loss("web")' 'network.loss { clients = "only", p = 1 }'; do
        write_scenario "$fault" 3
        expect_result "a driver without a timeout waits for $fault" valid
    done
}

task() {
    clients task 'function(c) for _ = 1, 6 do c:upkeep("task", "web") sleep(0.4) end end,' <<<"$table"
}

detail_of() { jq -r --arg name "$1" '.checks[] | select(.name == $name).detail' out.txt; }
write_nodes() { # fields of the target file
    echo "local function sh(script, name) return { argv = { 'sh', '-c', script }, name = name } end
      return { doc = 'a node', sizes = { 1 }, tests = { { 'true' } }, ready = function() return true end, $1 }" >app.lua
}
write_fault() { # a fault, more fields
    echo "return { time = 3, settle = 3, ${2:-} nemesis = function(c) sleep(1) c:during($1, 0.5) end }" >s.lua
}

policies() {
    echo 'return { time = 3, settle = 3 }' >s.lua
    local once='[ -e /data/failed ] && exec sleep 999; sleep 1; echo >/data/failed'
    write_service 'may_exit = false' "sh('$once; exit 1')"
    expect_result "with may_exit = false, a restart policy allows nothing" exits
    write_service 'may_exit = true' "sh([[$once; ${scripts[runtime-error]}]])"
    expect_result "may_exit does not allow a runtime error" exits+logs

    local db='db = { image = "app.tar", ready = 80, command = { "sh", "-c", "true" .. serve } }'
    write_service 'after = { "db" }, ready = function() return true end' \
        "sh('sleep 1; while wget -q -O /tmp/page db/health; do sleep 0.2; done; echo FATAL: no database; exit 1')" "$db"
    write_fault 'process.kill("db")'
    expect_result "a fatal exit after the loss of a service that it uses" valid

    write_service 'restart = "no", ready = 80' \
        "sh('[ -e /data/old ] && echo panic: a torn log && exit 2; echo >/data/old' .. serve)"
    write_fault 'process.kill("web")'
    expect_result "a crash at each restart" recovers
    expect_same "is not also called excused" 0 \
        "$(jq '[.notes[] | select(.id == "check/excused-crash")] | length' out.txt)"
}

stuck_nodes() {
    local server="sh('[ -e lock ] && echo giving up && exit 1; echo >lock; exec sleep 999', 'server')"
    write_nodes "node = function() return { programs = { $server, sh('sleep 999', 'helper') } } end"
    write_fault 'process.kill(1)'
    expect_result "one of two programs cannot start" recovers
    expect_says "the node is down, with that program's message" "$(detail_of recovers)" 'n1 is down.*giving up'

    write_nodes "node = function() return sh('sleep 999') end"
    sed -i 's/return true end/return os.clock() < 1, "it lacks peers" end/' app.lua
    expect_result "a node that is not ready" recovers
    expect_says "the result has the reason" "$(detail_of recovers)" 'it lacks peers'

    local script='echo >/tmp/up; while echo >>data/log; do sleep 0.1; done; rm /tmp/up; sleep 999'
    local stuck="node = function() return sh('$script') end,
      ready = function(_, node) return process.run({ 'ls', '/tmp/up' }, { node = node }) == 0 end"
    write_nodes "$stuck"
    write_fault 'disk.error(1, { write = 1 })'
    expect_result "a node that stays stuck after a failed write" recovers
    write_nodes "$stuck, waits_for_restart = true"
    expect_result "and is declared to wait for a restart" valid
}

broken_clients() {
    write_client "'none', 'get', 'anyway'"
    sed -i 's/^serve(.*/serve({"get": ask, "task": lambda request: ok(request.value["key"])})/' faulty_client.py
    write_scenario nil 0 'function(c) c:upkeep("task", "web", { at = "k3" }) sleep(0.5) end,'
    expect_result "a task that never gets past its arguments" 'faults?'

    write_scenario nil 0
    sed -i 's|./faulty_client.py|./missing.py|' app.lua
    expect_refused "a client program that exits before it is ready" 'client program does not start.*missing.py' \
        run s.lua --target ./app.lua
    sed -i "s|'python3'|'no-such-python'|" app.lua
    expect_refused "or does not exist" 'client program does not start.*no-such-python' run s.lua --target ./app.lua
    run target check app.lua
    expect "target check tries the client program" [ "$status" -ne 0 ]
}

others() {
    policies
    stuck_nodes
    broken_clients
}

"$1"
finish
