-- raft/old-vote-counted fails invariants: election quorum.
-- harrow: --target raft --seed 2792
return {
  nodes = 3, clients = 1, time = 1.8, settle = 42, min_ops = 1, stable = true,
  cluster = { heartbeat = 0.1, sync = { 0.002, 0.01 } },
  network = { latency = 0.0002, jitter = 0.0001 },
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "link", at = 0.7, delay = 0.3 },
  },
}
