-- raft/votes-by-own-configuration fails recovers.
-- harrow: --target raft --seed 3
return {
  nodes = 3, clients = 1, time = 1, settle = 10, min_ops = 1, stable = true,
  cluster = { snapshot_entries = 20 },
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "members", at = 0.6, remove = { 1 } },
    { "members", at = 0.6, add = { 1 }, remove = { 3 } },
    { "link", at = 0.6, when = "a leader entered a joint configuration", on = 3, cut = true, between = { { 1, 2 },
      { 3 } } },
  },
}
