#!/usr/bin/env bash
# The known answers of shipped targets, in simulated time. This takes minutes, so `make check` leaves it out.
#
#     shipped.sh [TARGET...]    only these targets
# Tier: weekly
# shellcheck disable=SC2317 # each check_TARGET is called by its name
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

# expect_answer WHAT STATUS PATTERN SCENARIO TARGET OPTIONS...
expect_answer() {
    run run "$4" --target "$5" --seed 1 --no-report "${@:6}"
    expect_run "$5: $1" "$2" "$3"
}

# expect_repeats SCENARIO TARGET OPTIONS...
expect_repeats() {
    run run "$1" --target "$2" --seed 1 --no-report --repeat 2 "${@:3}"
    expect_status "$2: $1 is valid, and repeats" 0
}

expect_churn() { # TARGET
    expect_answer "the members change" 0 'members +valid +[0-9]+ changes?: [1-9][0-9]* done' churn "$1" \
        --set nodes=3 --time 25 --set rate=30 --set min_ops=50
}

# With every setting that may vary, the system starts, does each task of its upkeep, and survives a restart.
expect_upkeep() { # TARGET [OPTIONS...]
    cat >upkeep.lua <<'END'
local settings, tasks, gossip = {}, upkeep_tasks(), param("gossip", false)
for _, setting in ipairs(varied_settings()) do settings[setting.name] = setting.values[1] end
local function lists_itself(history)
  for op in history:ops { status = "ok" } do
    local alive = table.concat(op.result[2], " ")
    if not alive:find(op.result[1]) then return false, "a node does not see itself alive", { op.index } end
  end
  return true, "each node sees itself alive"
end
local function nemesis(cluster)
  for _, task in ipairs(tasks) do cluster:during(upkeep(task, "leader"), 1) end
  cluster:during(process.kill(3), 1)
end
return {
  nodes = 3, time = 4 + #tasks, settle = 30, min_ops = 1, settings = settings, nemesis = nemesis,
  workload = gossip and generator { clients = 1, gen.delay(0.25, gen.repeated { f = "members", key = "" }) }
    or register { clients = 1, rate = 25 },
  checks = gossip and { check("members", lists_itself) } or nil,
}
END
    expect_answer "its settings and upkeep do no harm" 0 'every kind took effect' upkeep.lua "$@"
}

check_nats() { expect_upkeep nats; }
check_redis() { expect_upkeep redis; }

# Writes short.lua, which has three nodes and a light load. The FIELDS replace others of the same name.
write_scenario() { # SECONDS NEMESIS [FIELDS]
    cat >short.lua <<END
local scenario = { nodes = 3, time = $1, min_ops = 1, workload = register { keys = 1, clients = 3, rate = 10 },
  nemesis = function(cluster) sleep(1) $2 end }
for name, value in pairs { ${3:-} } do scenario[name] = value end
return scenario
END
}

check_mariadb() {
    expect_upkeep mariadb
    expect_answer "Galera does not promise serializability" 2 'list-append +unknown +G2-item.*promises' isolation \
        mariadb:isolation=serializable --set nodes=3 --set latency=0.01 --time 4
}

check_postgres() {
    expect_upkeep postgres
    write_scenario 5 'cluster:kill(3) for _ = 1, 3 do cluster:during(upkeep("checkpoint", 1), 1) end'
    expect_answer "a standby catches up after checkpoints that it missed" 0 'recovers +valid' short.lua postgres
}

check_zookeeper() {
    expect_upkeep zookeeper
    write_scenario 8 'cluster:during(process.pause("leader"), 4)' 'checks = { lag { entries = 1000 } }'
    expect_answer "a new epoch is no lag" 0 'lag +valid' short.lua zookeeper
}

check_etcd() {
    expect_upkeep etcd
    expect_repeats replace-node etcd --set rate=30
    expect_churn etcd
}

# From Consul 1.8, a key that is set to the value that it has keeps its index.
expect_consul_versions() {
    cat >versions.lua <<END
local consul = (function()
$(cat "$tree/targets/shipped/consul.lua")
end)()
local list_members, lists = consul.list_members, {}
function consul.list_members(...)
  local list, version = list_members(...)
  if not version then return list end
  lists[version] = lists[version] or json.encode(list)
  assert(lists[version] == json.encode(list), "two lists have one version")
  return list, version
end
return consul
END
    write_scenario 6 'cluster:remove("follower")' 'spares = 1'
    expect_answer "the version of the members rises" 0 'members +valid +1 change: 1 done' short.lua \
        ./versions.lua
}

check_consul() {
    local short=(--set nodes=3 --time 12)
    expect_upkeep consul
    expect_repeats leader-kill consul "${short[@]}" --set rate=60
    expect_answer "a partition does no harm" 0 'append +valid' majority-split consul "${short[@]}" --set rate=60
    expect_answer "stale reads show" 1 'append +invalid.* stale' majority-split consul:reads=stale "${short[@]}"
    expect_answer "tokens rise" 0 'fencing +valid' fenced-lock consul "${short[@]}" --set min_ops=50
    expect_answer "leaders are elected" 0 'fencing +valid' leader-election consul "${short[@]}" --set min_ops=15
    expect_answer "a job runs once at a time" 0 \
        'fenced-mutex +valid' singleton-job consul "${short[@]}" --set min_ops=15
    expect_answer "transactions are serializable" 0 \
        'list-append +valid' list-append consul "${short[@]}" --set min_ops=100
    expect_churn consul
    expect_consul_versions
    write_scenario 30 'local all = cluster:followers() for i = 1, 3 do cluster:isolate(all[i]) sleep(12) end' \
        'nodes = 5, checks = { minority_refuses {} }'
    expect_answer "dead servers stay members" 0 'minority_refuses +valid' short.lua consul
    write_scenario 12 'cluster:remove("follower")' 'spares = 1, client = { pinned = true },
        workload = lock { clients = 12, keys = 8, ttl = 40, hold = 10, pause = 0.5, fencing = false }'
    expect_answer "a lock outlasts the server that granted it" 0 'fenced-mutex +valid' short.lua consul
}

check_hashicorp-raft() {
    local short=(--set nodes=3 --time 12 --set rate=60)
    expect_upkeep hashicorp-raft
    expect_repeats leader-kill hashicorp-raft:snapshots=50 "${short[@]}"
    expect_answer "a leader that is cut off does no harm" 0 'linearizable +valid' leader-isolation hashicorp-raft \
        "${short[@]}" --time 15
    expect_answer "local reads are stale" 1 'linearizable +invalid' leader-isolation hashicorp-raft:reads=local \
        "${short[@]}" --time 15
    expect_churn hashicorp-raft
}

check_kubernetes() {
    cat >cut.lua <<'END'
return {
  nodes = 3, time = 5, min_ops = 50, client = { pinned = true, timeout = 1 },
  workload = register { keys = 2, clients = 6, rate = 40 },
  nemesis = function(cluster) sleep(1) cluster:during(partition.one(3), 3) end,
}
END
    expect_upkeep kubernetes
    expect_repeats cut.lua kubernetes
    expect_answer "a cache that is cut off is stale" 1 'linearizable +invalid' cut.lua kubernetes:reads=cache
    expect_answer "lists and watches agree" 0 'watch +valid.* lists agree' list-and-watch kubernetes
}

check_redis-sentinel() {
    expect_upkeep redis-sentinel
    cat >sentinel.lua <<'END'
return {
  nodes = 3, time = 4, min_ops = 50, workload = register { rate = 50 },
  nemesis = function(cluster) sleep(1) cluster:during(process.kill("leader", { program = "sentinel" }), 2) end,
}
END
    expect_repeats sentinel.lua redis-sentinel
    expect_answer "a failover loses writes" 1 \
        'set-full +invalid +key k0: lost.*recovers +valid' lost-writes redis-sentinel
}

check_serf() {
    expect_upkeep serf --set gossip=true
    expect_repeats membership serf
    expect_answer "a slow detector shows" 1 'views +invalid' membership serf:profile=wan
    expect_answer "keys have two owners for a while" 0 'up to [1-9][0-9]* of 100 keys had two owners' hash-ring serf
    expect_answer "sides that stay apart show" 1 'owners +invalid' hash-ring serf:reconnect=1h --set cut=70
}

# tests/docs/real_bugs.sh has the same scenario with unseal=repeat.
check_vault() {
    expect_upkeep vault
    write_scenario 11 'cluster:during(process.pause("leader"), 8)' 'client = { pinned = true, timeout = 0.4 },
        workload = register { keys = 1, clients = 12, rate = 30, mix = { read = 3, write = 1 } }'
    expect_answer "a stale read after a pause breaks no promise" 2 'linearizable +unknown .*promises' short.lua vault
    expect_answer "a deposed node stops being active" 0 'linearizable +valid' deposed-leader vault
    expect_repeats leader-kill vault --set nodes=3 --time 10 --set rate=30 --set min_ops=50
}

[ $# -gt 0 ] ||
    set -- consul etcd hashicorp-raft kubernetes mariadb nats postgres redis redis-sentinel serf vault zookeeper
for target in "$@"; do
    [ "$target" != hashicorp-raft ] || build_raft_service
    ! can "$target" "local|programs|$target" || "check_$target"
done
finish
