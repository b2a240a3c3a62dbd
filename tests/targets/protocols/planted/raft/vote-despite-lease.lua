-- raft/vote-despite-lease fails invariants: voters keep a lease.
-- harrow: --target raft --seed 8412
return {
  nodes = 3, clients = 1, time = 1.2, settle = 42, min_ops = 1, stable = true,
  cluster = { reads = "lease" },
  workload = register { keys = 1 },
  operations = {
    { at = 1.1, client = 1, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.7, cut = true, from = { 1 }, to = { 3 } },
    { "link", at = 0.9, cut = true, between = { { 1 }, { 2, 3 } } },
  },
}
