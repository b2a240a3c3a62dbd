-- raft/vote-after-restart fails invariants: voters keep a lease.
-- harrow: --target raft --seed 4628
return {
  nodes = 3, clients = 3, time = 1.2, settle = 42, min_ops = 1, stable = true,
  cluster = { reads = "lease" },
  workload = register { keys = 1 },
  operations = {
    { at = 1.1, client = 3, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.8, cut = true, from = { 3 }, to = { 2 } },
    { "link", at = 0.9, cut = true, between = { { 1, 2 }, { 3 } } },
    { "power", at = 0.9, lasts = 0.01, nodes = { 1 } },
  },
}
