-- raft/leader-reads-locally fails invariants: reads rest on a quorum.
-- harrow: --target raft --seed 4316
return {
  nodes = 3, clients = 3, time = 0.9, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 0.89, client = 3, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.6, delay = 0.2, from = { 1, 2 }, to = { 3 } },
    { "link", at = 0.6, cut = true, from = { 3 }, to = { 1, 2 } },
  },
}
