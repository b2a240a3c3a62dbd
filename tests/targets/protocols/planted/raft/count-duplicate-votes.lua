-- raft/count-duplicate-votes fails invariants: election quorum.
-- harrow: --target raft --seed 8439
return {
  nodes = 5, clients = 4, time = 3.7, settle = 10, min_ops = 1,
  workload = register { keys = 1 },
  operations = {
    { at = 2.3, client = 4, f = "read", key = "k0" },
    { at = 2.33, client = 2, f = "write", key = "k0", value = 1 },
  },
  nemesis = timeline {
    { "link", at = 1.96, loss = 0.05, duplicate = 0.1, reorder = 0.2, corrupt = 0.01, jitter = 0.005, from = { 1, 2, 3,
      4, 5, 6 }, to = { 1, 2, 3, 4, 5, 6 } },
    { "link", at = 3.34, cut = true, between = { { 1, 2, 3, 5 }, { 4 } } },
  },
}
