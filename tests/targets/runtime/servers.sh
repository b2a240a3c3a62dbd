#!/usr/bin/env bash
# Third-party systems in the local world: settings, how clients handle a node that refuses, the store of
# docs/guides/your-own-system.md, exactly as printed there, etcd, Redis, NATS and ZooKeeper. The arguments choose
# some of the functions check_PART.
# Tier: check real-time settings bundled
# Tier: nightly real-time store corruption
# Tier: ci real-time etcd
# Tier: nightly real-time redis
# Tier: weekly real-time nats zookeeper
# Tier: nightly real-time etcd_workloads replacement
# shellcheck disable=SC2317 source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

scenarios=$tree/scenarios
document=$tree/docs/guides/your-own-system.md
steps=$tree/tests/targets/runtime/txn_steps.lua

run_local() { run run "$@" --world local --seed 1 --out store --no-report; }
expect_output() { expect_says "$1" "$out"$'
'"$err" "$2"; } # what, pattern

check_settings() {
    run targets etcd
    expect_output "targets shows the settings, the default first" ':reads=linearizable\|serializable'
    run_local "$scenarios/calm.lua" --target etcd:reads=sometimes
    expect_status "a value that a setting cannot take is refused" 254
    expect_output "and those that it can take are listed" 'it is one of linearizable, serializable'
    run_local "$scenarios/calm.lua" --target etcd:raeds=serializable
    expect_output "an unknown setting is refused with the known ones" 'no setting raeds; its settings are .*reads'
    run_local "$scenarios/calm.lua" --target etcd --set snapshot_cont=5
    expect_status "--set refuses what neither the scenario nor the target has" 254
    expect_output "and names the nearest setting" "did you mean 'snapshot_count' of etcd"
}

extract() { # file name: saves the block of code in the guide that has this name
    awk -v name="$1" '/^```/ {inside = $2 == name; next} inside' "$document" >"$1"
}

# Every client asks as fast as it is answered, also while nobody answers; what fails was refused.
closed_loop='return {
  nodes = 1,
  time = 8,
  min_ops = 20,
  workload = register { clients = 20, think = 0, mix = { read = 1, write = 1 } },
  nemesis = function(cluster) sleep(2) cluster:during(process.kill(1), 4) end,
  checks = { linearizable() },
}'

corruption() { # checksums
    cat <<END
return {
  nodes = 1,
  time = 6,
  min_ops = 100,
  workload = register { clients = 5, rate = 100 },
  nemesis = function(cluster)
    sleep(1)
    cluster:during(network.corrupt { p = 0.2, clients = true, checksums = $1 }, 4)
  end,
  checks = { linearizable() },
}
END
}
# What the switch itself says of the fault when it ended: a strength that is not zero, and frames that it changed.
expect_changed() { # what, field, scenario
    local log
    log=$(grep -h '"rule_remove"' store/"$3"-*/switch.jsonl || true)
    if grep -Eq "\"$2\":200000.*\"affected\":[1-9]" <<<"$log"; then ok "$1"; else not_ok "$1" "$log$(evidence)"; fi
}

check_store() {
    if ! command -v python3 >/dev/null; then
        skip "the store of the documentation: there is no python3"
        return
    fi
    extract store.py
    extract store.lua
    run_local "$scenarios/leader-kill.lua" --target ./store.lua --set nodes=1 --time 15
    expect_valid "the store of the documentation is valid"
    run_local "$scenarios/leader-kill.lua" --target ./store.lua:flush=never --set nodes=1 --time 15
    expect_status "what it forgets with flush=never is found" 1
    expect_output "and how to run that again names the setting" 'harrow run .*--target \./store\.lua:flush=never'

    echo "$closed_loop" >closed-loop.lua
    run_local closed-loop.lua --target ./store.lua
    expect_valid "a closed loop outlasts a node that is down"
    local refused
    refused=$(sed -nE 's/.* operations ok, ([0-9]+) failed.*/\1/p' out.txt)
    if [ "${refused:-9999}" -le 1000 ]; then # two for each client in 4 s; a storm would be tens of thousands
        ok "and does not storm it ($refused refused)"
    else
        not_ok "and does not storm it" "$(evidence)"
    fi
}

check_corruption() {
    [ -e store.lua ] || return 0
    corruption nil >noticed.lua
    run_local noticed.lua --target ./store.lua
    expect_valid "corruption does not reach a system without checksums"
    expect_changed "since the kernel drops the frames" damage_ppm noticed
    corruption '"repaired"' >repaired.lua
    run_local repaired.lua --target ./store.lua
    expect_changed "unless the scenario insists" corrupt_ppm repaired
}

mistaken='return { nodes = 1, time = 5, workload = generator { recipes = { go = function(store)
  store:txn { { "read", "a" }, { "grnat", "l", 5000 } }
end }, gen.once { f = "go" } } }'

# What transactions answer is the same as in the bundled store.
check_steps() { # target
    run_local "$steps" --target "$1"
    expect_valid "$1: the steps of transactions answer as they should"
    echo "$mistaken" >mistaken.lua
    run_local mistaken.lua --target "$1"
    expect_output "$1: a misspelled step is named with its line" \
        "mistaken.lua:2: .*wrong step 2, 'grnat': .*no such step"
    sed -i 's/"grnat", "l", 5000/"compare", "a", { 1, "value <" }/' mistaken.lua
    run_local mistaken.lua --target "$1"
    expect_output "$1: a recipe cannot order values" "mistaken.lua:2: .*wrong step 2, 'compare': values have no order"
}

workload() { # target, name
    printf 'return { nodes = 3, time = 6, min_ops = 50, workload = %s() }\n' "$2" >"$2.lua"
    run_local "$2.lua" --target "$1"
    expect_valid "$1: the workload $2 is valid"
}

# The leader stays down for as long as its replacement may take. An election can outlast the short faults of the
# scenario leader-kill, and harrow then cannot tell whether a majority serves.
lost_leader='local down = param("down", 8)
return {
  nodes = 3,
  time = down + 6,
  workload = register { keys = 8, clients = 10, rate = 100 },
  nemesis = function(cluster) sleep(2) cluster:during(process.kill("leader"), down) end,
  checks = { linearizable(), available { within = 3 }, new_leader {}, majority_serves {} },
}'

check_etcd() {
    can "etcd in real time" etcd || return 0
    run_local lost-leader.lua --target etcd:terms=exact
    expect_valid "etcd: a killed leader is replaced"
    expect_output "etcd: each term has one leader" '^ *terms +valid +[0-9]+ terms'
    run_local "$scenarios/calm.lua" --target etcd --set nodes=1 --time 1 --set election_timeout=0.4 --set heartbeat=0.2
    expect_output "etcd: a heartbeat that is cut is reported" 'not applied.*: heartbeat .*80 ms'
    run_local "$scenarios/calm.lua" --target etcd:heartbeat=100 --set nodes=1 --time 1 --set election_timeout=0.4
    expect_output "etcd: so is a timeout that its settings replace" 'not applied.*: election_timeout .*replace it'
    check_steps etcd
}

check_etcd_workloads() {
    can "etcd's workloads in real time" etcd || return 0
    echo 'return { nodes = 3, time = 5, min_ops = 100, workload = set {}, checks = { set(), linearizable() } }' >set.lua
    run_local set.lua --target etcd
    expect_valid "etcd: a set holds what was added to it"
    workload etcd queue
    workload etcd transactions
    run_local "$tree/tests/harness/worlds/hosts/cut-off-follower.lua" --target etcd:reads=serializable
    expect_status "etcd: stale reads are found" 1
    expect_output "and it is the clients' history that shows them" '^ *linearizable +invalid'
}

check_replacement() {
    can "etcd: replace-node" etcd || return 0
    run_local "$scenarios/replace-node.lua" --target etcd
    expect_valid "etcd: replace-node is valid"
    expect_output "etcd: the dead node was replaced" 'members +valid +2 changes: 2 done'
}

power_loss='return {
  time = 8,
  workload = register { clients = 10, rate = 200 },
  nemesis = function(cluster) sleep(3) cluster:during(disk.power_loss("all", { keep = 0, tear = 0 }), 1) end,
  checks = { linearizable() },
}'

check_redis() {
    can "redis in real time" redis || return 0
    workload redis queue
    workload redis transactions
    can "redis: a power loss" fuse || return 0
    echo "$power_loss" >power-loss.lua
    run_local power-loss.lua --target redis:appendfsync=always
    expect_valid "redis: what was synced outlasts a power loss"
    run_local power-loss.lua --target redis:appendfsync=no
    expect_status "redis: what was not synced is missed" 1
}

# Everybody appends to the same keys, so conditional writes often conflict.
conflicts='return {
  nodes = 3,
  time = 6,
  min_ops = 100,
  workload = append { keys = 2, clients = 10, rate = 100 },
  checks = { append() },
}'

check_nats() {
    can "nats in real time" nats || return 0
    run_local "$scenarios/leader-kill.lua" --target nats:expect=stream --set nodes=3 --time 15
    # The replicas of NATS 2.9 drift apart after a restart (its issue 4174). harrow looks at that last.
    local drift=''
    [[ $(PATH=$PATH:/usr/sbin nats-server --version) != *2.9.* ]] || drift='|[a-z]+ +n. has not caught up'
    expect_output "nats: the cluster serves again after leader-kill" "^ *recovers +(valid$drift)"
    run_local conflicts.lua --target nats:expect=stream
    expect_valid "nats: conflicting appends are kept if they name the last message of the stream"
}

check_zookeeper() {
    can "zookeeper in real time" zookeeper || return 0
    run_local lost-leader.lua --target zookeeper:reads=quorum --set down=20
    expect_valid "zookeeper: a killed leader is replaced"
    run_local conflicts.lua --target zookeeper:reads=quorum
    expect_valid "zookeeper: conflicting appends are kept"
}

check_bundled() { check_steps raft; }

can "third-party systems in real time" 'local|network|libpcap' || finish
echo "$conflicts" >conflicts.lua
echo "$lost_leader" >lost-leader.lua
[ $# -gt 0 ] || set -- settings bundled store corruption etcd etcd_workloads replacement redis nats zookeeper
for part; do "check_$part"; done
finish
