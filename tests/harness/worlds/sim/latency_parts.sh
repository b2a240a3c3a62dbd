#!/usr/bin/env bash
# The parts of a latency, in cases whose answer is known.
# Tier: ci
# shellcheck disable=SC2016 # jq expands its own variables
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../../program.bash"

measure() { # TARGETS, Lua statements that change the scenario s
    cat >s.lua <<END
local s = { nodes = 3, time = 3, min_ops = 0, cluster = { sync = 0 }, network = { latency = 1e-6, jitter = 0 },
  workload = register { clients = 1, think = 0.03, start = 1, mix = { write = 1 } } }
$2
return s
END
    run compare s.lua --targets "$1" --seeds 1..1 --warmup 1.5 --out page
}
expect_parts() { # what, TARGET, a condition in jq on the figures of the target
    local holds
    holds=$(jq --arg target "$2" 'def near($ms): . - $ms | fabs < 0.02 * $ms + 0.02;
        .targets[] | select(.name == $target) | [.figures[] | select(.operation == null) | {(.metric): .median}] | add
        | (.time_network + .time_disk + .time_queue + .time_leader) as $sum | .latency_p50 as $p50 | '"$3" \
        page/compare.json)
    expect "$1" [ "$holds" = true ]
}

measure raft,chain 's.cluster.sync = 0.01'
expect_parts "Raft's disks sync at the same time" raft '(.time_disk | near(10)) and ($sum | near(10))'

measure raft,epaxos 's.network.latency = 0.005'
for target in raft epaxos; do
    expect_parts "$target needs four messages in a row" $target '(.time_network | near(20)) and ($sum | near(20))'
done

measure raft,epaxos 's.cluster.write_cost = 0.004'
expect_parts "the work of a processor is a part of the queue" raft \
    '(.time_cpu | near(4)) and (.time_queue | near(4)) and ($sum | near(4))'

measure raft,multipaxos 's.cluster.sync, s.network.latency, s.cluster.write_cost = 0.003, 0.002, 0.001'
expect_parts "the parts add up to the latency" raft \
    '(.time_network | near(8)) and (.time_disk | near(3)) and (.time_queue | near(1)) and ($sum | near($p50))'

measure raft,multipaxos 's.workload = register { clients = 100, rate = 100, start = 1 }
s.nemesis = timeline { { "kill", at = 1.8, lasts = 1, nodes = "leader" } }'
expect_parts "operations that pile up during an election wait for the leader" raft \
    '.time_leader > 10 and .time_leader > 0.95 * $sum'

measure raft,multipaxos 's.network.latency = 0.005
s.workload = register { clients = 40, rate = 500, start = 1, mix = { read = 1 } }'
expect_parts "a read that waits for an earlier round is in a queue" raft \
    '(.time_network | near(20)) and .time_queue > 2'

# The syncs of other commands must not lead an operation's path away from its own messages.
for costs in none measured; do
    measure raft,epaxos "s.network.latency, s.cluster.sync, s.cluster.costs = 0.02, 0.002, '$costs'
s.workload = register { clients = 200, rate = 500, start = 1, conflict = 0, mix = { write = 1 } }"
    expect_parts "busy disks hide no message, with costs=$costs" epaxos '(.time_network | near(80)) and .time_disk > 4'
done
finish
