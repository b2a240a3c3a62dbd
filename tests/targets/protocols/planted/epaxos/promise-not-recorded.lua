-- epaxos/promise-not-recorded fails invariants: durable before promised.
-- harrow: --target epaxos --seed 1
return {
  nodes = 3, time = 4, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15, heartbeat = 0.03 },
  workload = register { keys = 1, clients = 6, rate = 40 },
  nemesis = {
    every { min = 0.1, max = 0.3, duration = 1, fault = network.delay { nodes = "random", by = 0.4 } },
    every { min = 0.1, max = 0.3, duration = 0.02, fault = process.kill("random") },
  },
}
