-- multipaxos/stale-lease fails invariants: leases rest on a quorum.
-- harrow: --target multipaxos --seed 3605
return {
  nodes = 3, clients = 3, time = 1.2, settle = 10, min_ops = 1, stable = true,
  cluster = { reads = "lease" },
  workload = register { keys = 1 },
  operations = {
    { at = 1.1, client = 3, f = "write", key = "k0", value = 1 },
    { at = 1.14, client = 2, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.6, delay = 0.2, from = { 1, 3 }, to = { 2 } },
    { "link", at = 0.8, cut = true, from = { 2 }, to = { 1, 3 } },
  },
}
