#!/usr/bin/env bash
# A hunt makes the classic experiments early, gives a target only those that it promises to survive, and judges them.
#
# Tier: ci draws
# Tier: nightly finds
# Tier: nightly correct
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

toy=$tree/tests/trust/toy/toy.lua

target() { # FIELDS
    echo "local function serve() return ok() end
      return { doc = 'a test', $1 node = function() return { argv = { 'sleep', '1000' } } end,
        ready = function() return true end, leader = function() return 1 end, open = function() return {} end,
        operations = { read = serve, write = serve, append = serve, add = serve, ['set-add'] = serve } }" >store.lua
}
# Prints the scenario of each seed on one line.
draw_seeds() { # FIRST LAST ARGUMENT...
    local seed
    for seed in $(seq "$1" "$2"); do "$harrow" draw --seed "$seed" "${@:3}" | tr -s ' \n' ' ' && echo; done >drawn.txt
}
count() { grep -Ec -- "$1" drawn.txt || true; }
expect_drawn() { expect "$1" [ "$(count "$2")" -ge "${3:-1}" ]; }
expect_never() { expect "$1" [ "$(count "$2")" -eq 0 ]; }

draws() {
    local fault classic='ends_run = true, patience = [0-9.]+, rest = '
    target 'failover = 5, shape = { leaders = "one", serves = "any" },'
    draw_seeds 1 32 --target ./store.lua
    for fault in process.kill process.pause partition.isolate; do
        expect_drawn "$fault holds the leader for longer than the limit of 6.5 s" \
            "$fault\(\"leader\"\), lasts = 8\.125 .*majority_serves.*new_leader"
    done
    expect_drawn "a side that is cut off keeps its clients, and must refuse" 'pinned = "side".*minority_refuses'
    expect_drawn "so must a leader without followers" 'kill\("others"\).*minority_refuses'
    expect_drawn "only a quorum is healed" '"catch_up".*majority_serves \{ within = 16\.5'
    for fault in power_loss full error; do expect_drawn "all nodes get disk.$fault" "disk\.$fault\(\"all\""; done
    expect "the other seeds still take each workload in turn" \
        [ "$(sed -n '2p;4p;6p;8p' drawn.txt | grep -Eo 'workload = [a-z]+' | sort -u | wc -l)" -eq 4 ]

    draw_seeds 5001 5100 --target ./store.lua
    expect "some later seeds have an experiment" between "$(count "$classic")" 2 14

    draw_seeds 1 32 --target ./store.lua --set faults=-kill,-power
    expect_never "an excluded fault is in no experiment" 'process\.kill|power_loss'
    expect_drawn "the other experiments remain" 'majority_serves'
    for set in classic=none faults=cut time=5; do
        draw_seeds 1 6 --target ./store.lua --set $set
        expect_never "--set $set leaves them out" "$classic"
    done
    draw_seeds 1 4 --target ./store.lua --set classic=full_disks --set upkeep=false --set min_voters=3
    expect_drawn "--set classic gives one to every seed" 'disk\.full' 4
    expect_refused "it excludes another kind of run" 'classic and --set size exclude each other' \
        draw --target ./store.lua --set classic=any --set size=small
    expect_refused "and one that the target cannot have" 'classic=join: this target and cluster have kill_leader' \
        draw --target ./store.lua --set classic=join

    target 'shape = { leaders = "one", serves = "any" },'
    draw_seeds 1 1 --target ./store.lua
    expect_drawn "without \`failover\`, the fault outlasts the generous time" 'kill\("leader"\), lasts = 41\.25 '
    target 'shape = { leaders = "one", serves = "any", required = { 1 } },'
    draw_seeds 1 32 --target ./store.lua
    expect_never "a fixed primary gets no failover" 'majority_serves|new_leader \{'
    expect_drawn "but it must not write alone" 'minority_refuses' 2
    target 'shape = { leaders = "any", serves = "all", quorum = 1 }, lacks = { "syncs" },'
    draw_seeds 1 32 --target ./store.lua
    expect_never "nodes that work alone, and without syncs, get neither" 'minority_refuses|disk\.'

    echo 'return require "lib.raft_service" { doc = "a test", command = { "true" },
      offers = { "members", "learners" } }' >store.lua
    draw_seeds 1 36 --target ./store.lua
    expect_drawn "a promoted learner must vote" '"learner".*"promotion".*majority_serves'
    expect_never "only a target with a maintenance task crashes in one" 'situation = "task"'
    expect_drawn "leaders change among preempted threads" 'processors = [24].*preempt\("all".*86400.*"new_leader"'
    target 'upkeep = { compact = serve },'
    draw_seeds 1 32 --target ./store.lua
    expect_drawn "a maintenance task is interrupted" '"task".*"compact".*"after rename".*"after unlink"'
    draw_seeds 1 32 --target ./store.lua --set upkeep=false
    expect_never "unless --set excludes maintenance" 'upkeep\(|task = '

    draw_seeds 31 46 --target raft
    expect_drawn "a bundled protocol gets them, too" "$classic" 16
    draw_seeds 8 17 --target "$tree/docs/examples/billing/billing.lua"
    expect_drawn "and so does an application" 'new_leader \{ optional = true, service = "etcd"' 3
    expect_drawn "whose services all lose power" 'power_loss\(\{ "etcd", "db", "app" \}'
}

finds_bug() { # BUG, EXPERIMENT, CHECK
    run hunt --target "$toy:bug=$1" --set "classic=$2" --seeds 1..2 --no-shrink --no-report --no-coverage
    expect_said "$2 finds $1" 1 "^found +seed [12]: ($3)"
}

# A node replaces a file. With `unlinks`, it first deletes the old one, so only a crash between two calls loses both.
finds_crash_between_calls() {
    cat >compacts.py <<'EOF'
import os, socket, sys
def sync(path):
    fd = os.open(path, os.O_RDONLY)
    os.fsync(fd)
    os.close(fd)
if not os.path.exists("started"):
    open("table", "w").close()
    open("started", "w").close()
    sync(".")
os.stat("table")
server = socket.create_server(("", 7000))
while True:
    with server.accept()[0] as client:
        if client.recv(1) == b"c":
            open("new", "w").close()
            sync("new")
            if sys.argv[1] == "true":
                os.unlink("table")
            os.rename("new", "table")
            sync(".")
        client.send(b"k")
EOF
    cat >compacts.lua <<'EOF'
local function ask(node, letter)
  local connection = tcp.connect(node.address, 7000)
  if not connection then return false end
  local answer = connection:send(letter) and connection:receive(1)
  connection:close()
  return answer == "k"
end
local values = {} -- the test is about the node's files, so its one client keeps the values itself
return { doc = "a test", settings = { unlinks = false }, sizes = { 1 }, timeouts = function() return 0.25, 0.05 end,
  node = function(cluster)
    return { argv = { "/usr/bin/python3", cluster.here .. "/compacts.py", tostring(cluster.settings.unlinks) } }
  end,
  ready = function(_, node) return ask(node, "r") end,
  upkeep = { compact = function(_, node) return ask(node, "c") and ok() or info("no answer") end },
  open = function() return {} end,
  operations = { read = function(_, key) return ok(values[key]) end,
    write = function(_, key, value) values[key] = value return ok() end } }
EOF
    local options=(--set classic=crash_in_upkeep --set clients=1 --seeds 1..6 --no-shrink --no-report --no-coverage)
    run hunt --target ./compacts.lua:unlinks=true "${options[@]}"
    expect_said "a crash comes between a deletion and a rename" 1 'cause: [a-z/-]+: compacts.py .*FileNotFoundError'
    run hunt --target ./compacts.lua "${options[@]}"
    expect_status "and a rename alone survives every crash" 0
}

# One thread uses a peer that another removes. With `unlocks`, it releases the lock between its check and the use. It
# never waits there, so only preemption shows the race.
finds_race() {
    cat >sender.c <<'EOF'
#include <assert.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int has_peer;
static void *change_peer(void *unused) {
    while (usleep(20000) == 0) {
        pthread_mutex_lock(&lock);
        has_peer = !has_peer;
        pthread_mutex_unlock(&lock);
    }
    return unused;
}
int main(int argc, char **argv) {
    pthread_t thread;
    if (argc != 2 || pthread_create(&thread, NULL, change_peer, NULL)) return 1;
    while (usleep(20000) == 0) {
        pthread_mutex_lock(&lock);
        if (has_peer) {
            if (strcmp(argv[1], "true") == 0) {
                pthread_mutex_unlock(&lock);
                pthread_mutex_lock(&lock);
            }
            assert(has_peer);
        }
        pthread_mutex_unlock(&lock);
    }
}
EOF
    cc -O2 -pthread -o sender sender.c
    cp "$toy" "${toy%.lua}.py" .
    cat >sender.lua <<'EOF'
local target = require "toy" -- it serves the workload
local toy_node = target.node
target.settings.unlocks = false
function target.node(cluster, node)
  local process = toy_node(cluster, node)
  process.env.sender, process.env.unlocks = cluster.here .. "/sender", tostring(cluster.settings.unlocks)
  process.argv = { "sh", "-c", '"$@" & exec "$sender" "$unlocks"', "sh", table.unpack(process.argv) }
  return process
end
return target
EOF
    local settings=(--set classic=races --set nodes=3 --no-report)
    local options=("${settings[@]}" --seeds 1..2 --no-shrink --no-coverage)
    run hunt --target ./sender.lua:unlocks=true "${options[@]}"
    if [[ $out == *'no debug registers'* ]]; then
        skip "a race between two threads: this machine has no debug registers"
        return
    fi
    expect_said "a thread is preempted between a check and a use" 1 'cause: exits/crash: .*has_peer'
    run run anything --target ./sender.lua:unlocks=true "${settings[@]}" --seed 1 --without preempt
    expect_status "without preemption, the race does not show" 0
    run hunt --target ./sender.lua "${options[@]}"
    expect_status "and a thread that keeps the lock survives" 0
}

finds() {
    can "the experiments on a toy" programs || return 0
    finds_bug never_elects_again kill_leader majority_serves
    finds_bug commits_alone cut_leader linearizable
    ! can "a power loss of the toy" fuse || finds_bug never_syncs power_loss 'linearizable|append'
    ! can "crashes during maintenance" fuse || finds_crash_between_calls
    finds_race
}

correct() {
    local name
    for name in raft multipaxos paxos epaxos vr zab chain pbft; do
        run hunt --target $name --set classic=any --seeds "$(seed_range 1000)" --no-shrink --no-report
        expect_status "$name survives the experiments" 0
    done
    can "the experiments on a toy" 'programs|fuse' || return 0
    run hunt --target "$toy" --set classic=any --seeds "$(seed_range 48)" --no-shrink --no-report --no-coverage
    expect_status "a correct third-party system survives them" 0
}

case ${1:-draws} in
draws) draws ;;
finds) finds ;;
correct) correct ;;
esac
finish
