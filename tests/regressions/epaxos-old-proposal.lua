-- A leader restarts with only its own proposal of an instance, which the others have committed with more dependencies.
-- The invariants must keep those, or they expect a conflict that does not exist.
-- harrow: --target epaxos --seed 509
return {
  nodes = 5, time = 3, settle = 36, min_ops = 1, stable = true,
  cluster = { sync = { 0.002, 0.01 }, election_timeout = 0.15, heartbeat = 0.03, snapshot_entries = 8 },
  network = { latency = 0.02, jitter = 0.01 },
  workload = register { keys = 1, clients = 20, rate = 40 },
  nemesis = function(cluster)
    cluster:start(network.late { p = 0.15, by = { 0.1, 0.8 } })
    while true do
      sleep(0.12)
      cluster:during(process.kill("random"), 0.01)
    end
  end,
}
