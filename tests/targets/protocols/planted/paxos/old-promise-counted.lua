-- paxos/old-promise-counted fails invariants: prepare quorum.
-- harrow: --target paxos --seed 207
return {
  nodes = 3, clients = 2, time = 1.3, settle = 42, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 0.8, client = 1, f = "write", key = "k0", value = 1 },
    { at = 0.9, client = 2, f = "write", key = "k0", value = 2 },
  },
  nemesis = timeline {
    { "link", at = 0.7, late = 0.5, late_by = 0.7 },
    { "link", at = 0.7, delay = 0.3, from = { 1, 2 }, to = { 3 } },
  },
}
