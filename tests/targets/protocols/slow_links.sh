#!/usr/bin/env bash
# Slow links: a protocol's repeated messages must not keep them full, and results must say what their queues hid.
#
# Tier: nightly
# shellcheck source=tests/program.bash
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

run_with() { # a fault that lasts from 2 s to 17 s, options
    echo "return { min_ops = 1, workload = register { rate = 50, keys = 2 },
      checks = { available { within = param('within', 10) } },
      nemesis = function(cluster) sleep(2) cluster:during($1, 15) end }" >s.lua
    run run s.lua --no-report --verbose "${@:2}"
}

for protocol in $(protocols); do
    for seed in 1 2 3; do
        run_with 'network.delay { by = 2 }' --target "$protocol" --seed $seed --time 40 --set bandwidth=20000
        expect_said "$protocol serves again after a delay, seed $seed" 0 'available +valid' 'every kind took effect'
    done
done

# Many clients keep up the load while replicas catch up. A partition leaves hundreds of commands to recover.
for fault in 'process.kill("minority")' 'partition.halves()' 'network.delay { by = 1 }'; do
    run_with "$fault" --target epaxos --seed 1 --time 70 --set bandwidth=20000 --set clients=50 --set within=45
    expect_said "epaxos serves 50 clients again after $fault" 0 'available +valid' 'every kind took effect'
done

# Fast links that lose messages need the repeats.
cat >lossy.lua <<'END'
return { nodes = 5, time = 15, network = { latency = 0.02 }, client = { pinned = true },
  workload = register { keys = 50, clients = 100, rate = 200 }, checks = { latency { p99 = 0.6, from = 8 } },
  nemesis = function(cluster)
    sleep(3)
    cluster:start(network.loss { p = 0.2 })
    cluster:during(network.delay { by = 0.5 }, 1)
  end }
END
run test lossy.lua --target epaxos --seeds 1..3
expect_status "epaxos does not take loss and a short delay for congestion" 0

# n1 and n2 get each other's commits through n3, so they are always behind, although no link is full.
cat >distant.lua <<'END'
return { nodes = 3, time = 20, network = { latency = 0.06 }, client = { pinned = true },
  workload = register { keys = 500, clients = 200, rate = 600 }, checks = { success { at_least = 1 } },
  nemesis = every { fault = partition.link(1, 2), min = 2, max = 2, duration = 17, times = 1 } }
END
run run distant.lua --target epaxos --seed 1 --no-report
expect_said "epaxos does not take latency for a full link" 0 'success +valid'

run_with 'network.rate { bytes_per_s = 2000 }' --target paxos --seed 1 --time 30
expect_said "available names the time in which a queue drained" 0 'waited for up to 31.4 s, .*or the delays'
run_with 'network.rate { bytes_per_s = 500 }' --target paxos --seed 1 --time 30
expect_said "a queue that outlasts the run is blamed on the rate" 2 'settings .* still queued .*raise bytes_per_s'
finish
