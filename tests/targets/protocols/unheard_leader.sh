#!/usr/bin/env bash
# A replica of EPaxos that no majority hears must not keep the others from serving. Each of its commands blocks them
# until it is recovered, and clients that time out meanwhile bring it more.
# Tier: check
. "$(dirname "${BASH_SOURCE[0]}")/../../program.bash"

cat >s.lua <<'LUA'
return {
  nodes = 5, time = 40, min_ops = 1,
  cluster = { election_timeout = 0.5, heartbeat = 0.1 },
  client = { timeout = 2, try_timeout = 1 },
  workload = register { clients = 20, rate = 20, keys = 5, mix = { read = 1, write = 3 } },
  nemesis = function(cluster)
    sleep(2)
    cluster:start(all_of(partition.one_way(3, { 2, 4, 5 }), partition.one_way(5, 4), partition.one_way(2, 5)))
    cluster:during(network.delay { by = 1.5 }, 3)
  end,
  checks = { linearizable(), majority_serves { within = 20 } },
}
LUA
run hunt s.lua --target epaxos --seeds 1..4 --no-shrink --no-report
expect_status "the majority serves writes" 0

finish
