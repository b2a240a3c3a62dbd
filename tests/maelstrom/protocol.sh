#!/usr/bin/env bash
# Whole runs of a node program: which replies the clients accept, the services, topologies, and the counts of messages.
# With the argument check-all, a hunt also tries all workloads in vain.
# Tier: ci
# Tier: nightly includes-lower check-all
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../program.bash"
node=$tree/tests/maelstrom/servers/replies.py

[ -x /usr/bin/python3 ] || { skip "the protocol of node programs: python3 is not installed"; finish; }
can "the protocol of node programs" 'local|programs' || finish

try() { # mode, fields of the scenario, options...: sets $result to the status and the output, on one line
    echo "return { nodes = 1, time = 10, min_ops = 1, client = { timeout = 0.5, pinned = true }, $2 }" >s.lua
    run run s.lua --target "$node:mode=$1" --seed 1 --no-report "${@:3}"
    result="$status $(tr -s ' \n' ' ' <<<"$out $err")"
}
ten() { # an operation, a check
    echo "workload = generator { clients = 1, gen.limit(10, gen.repeated { $1 }) }, checks = { $2 }"
}

echoes=$(ten 'f = "echo", value = "x"' 'check("same", function(history)
  for op in history:ops() do if op.status == "ok" and op.result ~= "x" then return false, op.result end end
  return true, "" end)')
try late "$echoes"
expect_says "a late reply is not taken for the next request" "$result" \
    '5 operations ok, 0 failed, 5 with unknown outcome.*same valid'
try repeated "$echoes"
expect_says "a repeated reply is ignored" "$result" '^0 .*10 operations ok, 0 failed, 0 with unknown outcome'
try unknown "$echoes"
expect_says "an unknown in_reply_to is named" "$result" \
    '^[12] .*timeout, after a message whose in_reply_to is not a msg_id'
try unnamed "$echoes"
expect_says "a missing in_reply_to is named" "$result" '^[12] .*n1 sent a client a message without in_reply_to'
try wrong-type "$echoes"
expect_says "a reply of a wrong type is invalid" "$result" \
    '^1 .*must be "echo_ok" or "error"; it answered .*"msg_id": 1'

ids=$(ten 'f = "generate"' 'check("unique-ids")')
try 1000 "$ids"
expect_says "integers beyond 64 bits stay exact, as do odd strings" "$result" '^0 .*10 operations ok'
try 9 "$ids"
expect_says "and equal ones are found" "$result" '^1 .*-1267650600228229401496703205377'

if [ "${1:-}" = check-all ]; then
    run hunt --target "$node:mode=hub" --seeds 1..1
    expect_says "a hunt that finds no workload quotes the best try" "$status $err" '^254 .*best try was .*:first_id=0'
fi
cp "$node" unique-ids.py
run hunt --target ./unique-ids.py:mode=index --seeds 1..1
expect_says "a hunt names first_id=0 if a node crashes without it" "$status $err" \
    '^254 .*serves the workload unique-ids only if .*add :first_id=0'

registers='nodes = 2, time = 1, workload = register { keys = 1, clients = 4 }'
try lin-kv "$registers"
expect_says "a proxy of lin-kv is linearizable" "$result" '^0 .*\(2.00 per operation\) linearizable valid'
for service in seq-kv lww-kv; do
    try $service "$registers"
    expect_says "a proxy of $service is not" "$result" '^1 .*linearizable invalid'
done

# The client asks n1. It has 2 neighbors in a total topology, and 1 in a line. The setup of a node takes 4 messages.
broadcasts="nodes = 3, cluster = { topology = 'total' }, $(ten 'f = "set-add", value = 1' 'messages { per_op = 1 }')"
try gossip "$broadcasts" --json
expect_says "--json counts the messages" "$result" \
    '"all": 52, "clients": 32, "servers": 20, "all_per_op": 5.2, "servers_per_op": 2.0'
expect_says "too many messages are invalid" "$result" \
    '^1 .*"why": "messages: 2.00 messages between servers per operation'
try gossip "$broadcasts" --set topology=line
expect_says "the limit itself is valid" "$result" '^0 .*messages valid 1.00 '
try gossip "cluster = { topology = 'line' }, checks = { messages { per_op = 0 } },
  workload = generator { clients = 1, gen.stagger(0.1, gen.repeated { f = 'set-add', value = 1 }) },
  nemesis = function(cluster) sleep(1) cluster:during(process.kill(1), 1) end"
expect_says "a node gets its topology again after a restart" "$result" '^0 .* 1 fault;.*every node serves'
try no-topology "$broadcasts"
expect_says "a node must accept its topology" "$result" '^1 .*must be "topology_ok"'
expect_refused "a misspelt topology is refused" 'topology must be "grid", "line"' run s.lua --set topology=ring
echo 'return { time = 1, min_ops = 1, workload = register {}, checks = { messages { per_op = 1 } } }' >s.lua
run run s.lua --target raft --no-report
expect_says "messages are not checked on other targets" "$out" 'messages +unknown'
finish
