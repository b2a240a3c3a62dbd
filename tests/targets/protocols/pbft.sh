#!/usr/bin/env bash
# PBFT costs what its paper predicts, holds with f faulty replicas but not with more, and is compared at a fair size.
#
# Tier: check
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

is_near() { # target, metric, expected value; within 5 %
    local measured
    measured=$(awk -F , -v target="$1" -v metric="$2" '
        NR == 1 { for (i = 1; i <= NF; i++) column[$i] = i }
        $column["target"] == target && $column["metric"] == metric { print $column["value"]; exit }' out.txt)
    expect "$1: $2 is $measured, and should be $3" \
        awk -v a="$measured" -v b="$3" 'BEGIN { exit !(a > 0.95 * b && a < 1.05 * b) }'
}

# With one client, each batch has one request. It needs n - 1 pre-prepares, (n - 1)^2 prepares and n(n - 1) commits.
# With the request and the replies, that makes five message delays, or 2.5 round trips.
cat >costs.lua <<'END'
return { nodes = 5, time = 8, min_ops = 1, network = { latency = 0.01, jitter = 0 },
  cluster = { sync = 0, heartbeat = 2, election_timeout = 6 },
  workload = register { clients = 1, keys = 1, think = 0, mix = { write = 1 } } }
END
run compare costs.lua --targets pbft:nodes=4,pbft:nodes=7 --seeds 1..1 --csv
for n in 4 7; do
    is_near "pbft:nodes=$n" messages_per_op $((2 * n * (n - 1)))
    is_near "pbft:nodes=$n" latency_p50 50
done

short=(calm --targets 'raft,pbft' --seeds 1..1 --time 2 --set min_ops=1 --json)
run compare "${short[@]}"
expect_says "beside five nodes of Raft, PBFT gets seven" "$out" '5 for raft, 7 for pbft'
run compare "${short[@]}" --set nodes=5
expect_none "unless the user sets the size" "$(grep '7 for pbft' out.txt || true)"

run run overload --target pbft --seed 1 --no-report
expect_said "under overload, backups accept openings that only the primary has admitted" 0 'throughput_recovers +valid'

with_twins() { # their number, arguments of process.twin, options
    echo "return { nodes = 4, twins = $1, time = 4, min_ops = 50, workload = register { rate = 50, keys = 2 },
      checks = { linearizable(), param('in_fault', false) and available { within = 2, during = true } or nil },
      nemesis = function(cluster) sleep(0.5) cluster:during(process.twin($2), 3) end }" >s.lua
    run run s.lua --target pbft --seed 1 --no-report "${@:3}"
}
with_twins 1 '2, { lies = true, both = "all" }'
expect_status "clients do not believe one liar" 0
with_twins 1 '2, { lies = true, both = "all" }' --mutant pbft/client-trusts-one-reply --no-invariants
expect_said "unless they trust one reply" 1 'linearizable +invalid'
with_twins 2 '{ 2, 3 }, { lies = true, both = "all" }'
expect_said "two liars convince them" 1 'linearizable +invalid'
with_twins 1 '1, { both = "all", ignores = { 2, 3 } }' --set in_fault=true
expect_said "a primary that ignores two backups does not stop the service" 0 'available +valid'
with_twins 2 '{ 1, 4 }, { both = "all", ignores = { 2, 3 } }' --set in_fault=true
expect_said "two such replicas stop it" 1 'available +invalid'

with_down() { # nodes of five, limit in seconds
    echo "return { nodes = 5, time = 7, min_ops = 1, workload = register { rate = 50 },
      checks = { majority_serves { within = $2 } },
      nemesis = function(cluster) sleep(1) cluster:during(process.kill { $1 }, 5) end }" >s.lua
    run run s.lua --target pbft --seed 1 --no-report
}
with_down 1 0.1
expect_said "a quorum must serve in time" 1 'majority_serves +invalid'
with_down '1, 2' 2
expect_said "a mere majority need not" 2 'majority_serves +unknown'
finish
