-- raft/lease-from-ack fails invariants: leases rest on a quorum.
-- harrow: --target raft --seed 56
return {
  nodes = 3, clients = 1, time = 1.2, settle = 10, min_ops = 1, stable = true,
  cluster = { reads = "lease" },
  workload = register { keys = 1 },
  operations = {
    { at = 1.17, client = 1, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.78, delay = 0.18, from = { 2, 3 }, to = { 1 } },
    { "link", at = 0.8, cut = true, from = { 1 }, to = { 2, 3 } },
  },
}
