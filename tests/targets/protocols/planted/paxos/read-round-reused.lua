-- paxos/read-round-reused fails invariants: reads rest on a quorum.
-- harrow: --target paxos --seed 29
return {
  nodes = 3, clients = 2, time = 5.6, settle = 36, min_ops = 1, stable = true,
  client = { pinned = true },
  workload = register { keys = 1 },
  operations = {
    { at = 3.51, client = 2, f = "read", key = "k0" },
    { at = 4.8, client = 1, f = "write", key = "k0", value = 1 },
    { at = 5, client = 2, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "kill", at = 2.9, lasts = 0.7, nodes = { 2 } },
    { "link", at = 3, lasts = 1.23, late = 0.5, late_by = 0.95, from = { 1, 2 }, to = { 3 } },
    { "link", at = 4.36, late = 0.5, late_by = 0.95, between = { { 1, 3 }, { 2 } } },
    { "kill", at = 5.1, lasts = 0.37, nodes = { 2 } },
  },
}
