-- raft/replaced-entries-durable fails invariants: durable before acknowledged.
-- harrow: --target raft --seed 30
return {
  nodes = 3, time = 4, min_ops = 1, stable = true,
  workload = register { keys = 1, clients = 5, rate = 50 },
  nemesis = every { min = 0.5, max = 1, duration = 1, fault = partition.one("leader") },
}
