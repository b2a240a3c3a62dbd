-- raft/commit-past-match fails invariants: state machine safety.
-- harrow: --target raft --seed 505
return {
  nodes = 3, clients = 6, time = 1.4, settle = 10, min_ops = 1, stable = true,
  network = { latency = 0.025, jitter = 0.005 },
  workload = append { keys = 1 },
  operations = {
    { at = 0.8, client = 3, f = "append", key = "k0", value = 1 },
    { at = 1.37, client = 6, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.8, cut = true, between = { { 1, 3 }, { 2 } } },
  },
}
