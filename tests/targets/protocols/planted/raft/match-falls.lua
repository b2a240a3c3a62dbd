-- raft/match-falls fails invariants: commit index rises.
-- harrow: --target raft --seed 9284
return {
  nodes = 3, clients = 2, time = 1.1, settle = 42, min_ops = 1, stable = true,
  cluster = { heartbeat = 0.1 },
  network = { latency = 0.002, jitter = 0.001 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.6, client = 2, f = "write", key = "k0", value = 1 },
  },
  nemesis = timeline {
    { "link", at = 0.6, late = 0.5, late_by = 0.7 },
  },
}
