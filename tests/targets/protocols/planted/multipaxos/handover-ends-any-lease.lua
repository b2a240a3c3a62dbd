-- multipaxos/handover-ends-any-lease fails invariants: voters keep a lease.
-- harrow: --target multipaxos --seed 9489
return {
  nodes = 3, clients = 1, time = 0.9, settle = 10, min_ops = 1, stable = true,
  cluster = { reads = "lease" },
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "disk", at = 0.8, stall = 0.12, nodes = { 3 } },
    { "transfer", at = 0.8, to = 3 },
    { "transfer", at = 0.8, to = 2 },
  },
}
