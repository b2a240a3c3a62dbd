-- raft/old-reply-counted fails invariants: leases rest on a quorum.
-- harrow: --target raft --seed 8196
return {
  nodes = 3, clients = 10, time = 8.6, settle = 42, min_ops = 1, stable = true,
  cluster = { reads = "lease" },
  network = { latency = 0.0002, jitter = 0.0001 },
  workload = leases { clients = 10, pause = 0.5, renewals = 3, ttl = 0.6 },
  nemesis = timeline {
    { "link", at = 3.6, lasts = 2.4, delay = 0.4, from = { 2, 3 }, to = { 1 } },
    { "link", at = 5, lasts = 0.9, delay = 2.7, from = { 1 }, to = { 2, 3 } },
    { "link", at = 6.1, lasts = 0.1, delay = 0.4, from = { 1, 3 }, to = { 2 } },
    { "link", at = 7.9, delay = 0.4, from = { 1, 2 }, to = { 3 } },
    { "link", at = 8.2, delay = 2.7, from = { 3 }, to = { 1, 2 } },
  },
}
