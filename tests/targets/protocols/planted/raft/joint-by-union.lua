-- raft/joint-by-union fails invariants: committed means recoverable.
-- harrow: --target raft --seed 2534
return {
  nodes = 3, clients = 1, time = 0.8, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "members", at = 0.5, remove = { 1 } },
    { "members", at = 0.6, remove = { 2 } },
    { "members", at = 0.7, add = { 1, 2 } },
  },
}
