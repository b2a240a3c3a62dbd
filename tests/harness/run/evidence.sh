#!/usr/bin/env bash
# A run is not valid without evidence: nodes that report nothing, changes that are never made, faults that test nothing,
# and reports of sanitizers that a fault might seem to explain.
# Tier: ci
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

echo 'return { nodes = 3, time = 20, settle = 3, network = { latency = 0.02 },
  cluster = { snapshot_entries = 200, message_bytes = 1024 },
  workload = register { keys = 10000, rate = 400, clients = 100, value_bytes = 700, mix = { write = 1 } },
  nemesis = function(c) sleep(1) c:start(process.kill "follower") end }' >behind.lua
run run behind.lua --seed 1 --no-report
expect_said "a node that is still receiving a snapshot is not stuck" 2 '^why +recovers: .*still catching up'
run run figure-eight --target zab --seed 840572437 --time 600 --no-report
expect_said "nor is one that names no leader until it has that snapshot" 2 '^why +recovers: .*still catching up'
run run figure-eight --target chain --seed 2 --time 600 --no-report
expect_said "nor is a chain that waits for such a node" 2 '^why +recovers: .*still catching up'

scenario() { # fields, options
    echo "return { nodes = 3, time = 2, min_ops = 1, $1 }" >s.lua
    run run s.lua --seed 1 --no-report "${@:2}"
}
late='workload = generator { { f = "read", key = "k" } }, nemesis = function(c) sleep(1.5) c:kill(1) end,
  operations = { { at = 0.5, client = 1, f = "read", key = "k" } }'
scenario "$late"
expect_said "invariants test a fault after the listed operations" 0 \
    'faults +valid .*only the invariants were checked after [a-z]+ at 1.5 s'
scenario "$late" --no-invariants
expect_said "without them, it is left out by name" 2 '^why +faults: .*left out: 1 fault \([a-z]+ at 1.5 s: no later'

run run calm --seed 1 --time 0.3 --no-report
expect_said "the first election is not the fault of a short run" 2 'stable_leader +unknown' 'latency +unknown'
run run calm --seed 1 --time 12 --set clients=1 --no-report
expect_said "nor of a run with one client" 0 'latency +valid .*left out: [0-9]+ operations \(the start'
scenario 'workload = register { rate = 1 }, checks = { throughput { at_least = 50, when = "during" } },
  nemesis = function(c) sleep(1) c:during(process.kill(1), 0.01) end'
expect_said "a rate needs time" 2 'throughput +unknown .*too short'
scenario 'workload = register {}, checks = { catches_up {} }' --set nodes=1
expect_said "one node has nobody to catch up with" 2 'catches_up +unknown'
run run leader-restart --seed 1 --time 10 --set latency=0.06 --no-report
expect_said "clients wait for answers that come after try_timeout" 0 'waited beyond try_timeout'
run run leader-restart --seed 1 --time 10 --set latency=0.06 --set timeout=0.2 --no-report
expect_said "links may be too slow for the clients" 2 '^why +settings: .*longer timeout'
run run leader-kill --seed 1 --time 10 --set latency=0.2 --no-report
expect_said "or for elections" 2 '^why +settings: .*longer election_timeout'
scenario 'workload = generator { gen.limit(3, gen.repeated { f = "read", key = "k" }) },
  nemesis = function(c) sleep(1.9) c:kill(1) end'
expect_said "more time cannot help a workload that has ended" 2 'let the workload last longer'

scenario 'workload = register { keys = 1 }, checks = { latency { p99 = 1 } }'
expect_said "a cas that does not match has not failed" 0 \
    'latency +valid .*in the whole run; left out: [^;]*the start[^;]*$'
writes='workload = generator { gen.stagger(0.1, gen.repeated { f = "write", key = "k", value = 1 }) }'
scenario "$writes"
expect_said "a load of writes is valid, with a remark" 0 'linearizable +valid .*nothing was read'
scenario "$writes, nemesis = function(c) sleep(1) c:kill(1) end"
expect_said "writes alone do not show that they survived a fault" 2 '^why +linearizable: .*nothing was read'
scenario 'workload = register {}, nemesis = ({
  kill = function(c) sleep(1) c:kill(1) end, watch = function() expect("chosen", true) end }).kill'
expect_status "an expectation of a nemesis that is not used is not missed" 0
scenario 'checks = { available { within = 1, during = true } }, workload = generator { clients = 10,
  gen.stagger(0.0002, gen.repeated { f = "append", key = "k", value = 1 }) }' --time 6
expect_said "a full list is not the system's fault" 2 '^why +limit: .* only 8192 elements' 'available +unknown'

can "real programs in simulated time" programs || finish

# The store lives in its only client. Its nodes run node.sh, report an index, and accept removals without making them.
cat >toy.lua <<'END'
local value, began = nil, os.clock()
return { doc = "a toy", settings = { bug = "none" },
  node = function(cluster) return { argv = { "sh", cluster.here .. "/node.sh" } } end,
  ready = function() return true end,
  status = function(cluster, node)
    local bug, age = cluster.settings.bug, os.clock() - began
    if (bug == "all_silent" or bug == "silent" and node.id == 3) and age > 1 and age < 8 then return nil end
    local reports = bug ~= "no_index" or node.id == 1
    return { role = node.id == 1 and "leader" or "follower", term = 1, applied = reports and 1 + age // 1 or nil }
  end,
  list_members = function() return { { node = 1 }, { node = 2 }, { node = 3 } } end,
  add_member = function() return ok(nil) end,
  remove_member = function() return ok(nil) end,
  open = function() return {} end,
  operations = { read = function() return ok(value) end, write = function(_, _, v) value = v return ok(v) end },
}
END
toy() { # bug, commands of the nodes, fields of the scenario
    printf '%s\nexec sleep 1000\n' "$2" >node.sh
    echo "return { nodes = 3, min_ops = 1, $3,
      workload = register { keys = 1, clients = 1, rate = 5, mix = { read = 1, write = 1 } } }" >s.lua
    run run s.lua --target "./toy.lua:bug=$1" --seed 1 --no-report
}
once() { echo "nemesis = function(c) sleep(0.5) c:during($1, $2) end"; } # fault, duration

indices='time = 9, checks = { catches_up { within = 3 }, lag { entries = 3 } }'
toy none '' "$indices"
expect_status "nodes that report their indices are valid" 0
for bug in silent all_silent no_index; do
    toy $bug '' "$indices"
    expect_said "$bug: a node without a fault reports no index" 2 \
        'catches_up +unknown +n. had no fault, .*no answer .* shows its index' 'lag +unknown .*left out: [0-9]+ samples'
done

toy none '' 'time = 24, nemesis = function(c) sleep(1) c:remove(3) end'
expect_said "a removal that is accepted and never made is invalid" 1 \
    '^why +members: a change was accepted, but not made \(remove n3\), after 20.0 s in a healthy cluster'
toy none '' 'time = 6, nemesis = function(c) sleep(1) c:remove(3, { timeout = 2 }) end'
expect_said "after a short wait, it is left out" 2 'members +unknown .*left out: 1 change \(accepted and not made'

while read -r line; do
    toy none "sleep 1; echo '$line'" "time = 2, $(once 'clock.skew(1)' 1)"
    expect_run "no fault explains: $line" 1 "why +logs: ${line:0:8}"
done <<'END'
WARNING: DATA RACE
==12==ERROR: AddressSanitizer: heap-use-after-free on address 0x602
WARNING: ThreadSanitizer: data race
log.c:3:9: runtime error: signed integer overflow
END
toy none "sleep 1; echo 'panic: the clock went back'" "time = 2, $(once 'clock.skew(1)' 1)"
expect_said "a fault still explains a panic" 0 'logs +valid .*explains; left out: 2 failures'

# A node program that counts its ids in memory, and may ask a service for each of them.
cat >ids <<'END'
#!/bin/sh
field() { value=${line#*\""$1"\":} && value=${value%%[,\}]*}; }
while read -r line; do
    field src; src=$value; field dest; me=$value; field type; type=${value%\"}; field msg_id; n=$((n + 1))
    [ "$src" != '"lin-tso"' ] || continue
    [ -z "$service" ] || echo "{\"src\":$me,\"dest\":\"lin-tso\",\"body\":{\"type\":\"ts\",\"msg_id\":$n}}"
    echo "{\"src\":$me,\"dest\":$src,\"body\":{\"type\":${type}_ok\",\"in_reply_to\":$value,\"id\":${me%\"}-$n\"}}"
done
END
chmod +x ids
ids() { # target, nodes, nemesis
    echo "return { nodes = $2, time = 2, min_ops = 1, client = { pinned = true, timeout = 0.2 }, $3,
      workload = maelstrom.unique_ids { clients = $2, rate = 30 }, checks = { check 'unique-ids' } }" >s.lua
    run run s.lua --target "$1" --seed 1 --no-report
}
ids ./ids 1 "$(once 'process.kill(1)' 0.2)"
expect_said "operations after a restart find the ids that repeat" 1 '^why +unique-ids: '
for nodes in 1 2; do
    ids ./ids $nodes "$(once 'process.kill(1)' 10)"
    expect_said "of $nodes: a kill after which its node serves nothing is not tested" 2 \
        '^why +faults: no operation tested the fault.*left out: 1 fault .*set a longer --time'
done
sed "/|| continue/a [ \$me = '\"n19\"' ] || [ \$n -lt 3 ] || continue" ids >only-n19
chmod +x only-n19
ids ./only-n19 20 "$(once 'process.pause(1)' 0.1)"
expect_says "probes reach all nodes of a large cluster" "$out" 'recovers +valid .*some node serves'
echo 'return { time = 10, workload = register {}, nemesis = { function(c) sleep(2) c:during(disk.wipe(1), 0) end,
  function(c) sleep(8) c:kill(2) end } }' >stopped.lua
run run stopped.lua --seed 1 --no-report --verbose
expect_said "a run that a broken invariant ends gets no advice to run longer" 1 'faults .*the run was stopped early'
ids ./ids 1 'nemesis = function(c) sleep(0.5) c:during(process.pause(1), 0.1) sleep(0.5) c:kill(1) end'
expect_said "one tested fault suffices, and the other is named" 0 'faults +valid .*left out: 1 fault \([a-z]+ at 1.1 s'
ids ./ids 2 "$(once 'partition.halves()' 1)"
expect_said "a partition shows that nodes need nobody else" 0 'faults +valid .*sent each other no messages'
ids ./ids:service=yes 2 "$(once 'partition.halves()' 1)"
expect_said "it shows nothing of nodes that use a service" 2 '^why +faults: .*left out: 1 fault between nodes'
run maelstrom test -w unique-ids --bin ids --env service=yes --node-count 2 --time-limit 4 --nemesis partition --seed 1
expect_said "as in Maelstrom, its command is valid all the same" 0 'faults +valid .*faults between nodes cut nothing'
ids ./ids:service=yes:idle_links=ok 2 "$(once 'process.kill(1)' 10)"
expect_said "idle_links=ok excuses no other fault" 2 '^why +faults: no operation tested the fault'
finish
