-- raft/chunk-every-heartbeat fails invariants: repeats back off.
-- harrow: --target raft --seed 10
return {
  nodes = 3, clients = 1, time = 0.6, settle = 36, min_ops = 1, stable = true,
  cluster = { reads = "log", election_timeout = 0.15, heartbeat = 0.03, snapshot_entries = 4 },
  network = { latency = 0.0075, jitter = 0.00375 },
  workload = log { clients = 4, rate = 15 },
  operations = {
    { at = 0.3, client = 1, f = "send", value = { { "send", "log2", 1 } } },
  },
  nemesis = timeline {
    { "link", at = 0.3, cut = true, between = { { 1, 2 }, { 3 } } },
  },
}
