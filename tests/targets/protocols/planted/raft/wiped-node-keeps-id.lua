-- raft/wiped-node-keeps-id fails invariants: matched means held.
-- harrow: --target raft --seed 20
return {
  nodes = 3, clients = 1, time = 0.7, settle = 10, min_ops = 1, stable = true,
  cluster = { snapshot_entries = 20 },
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "members", at = 0.6, remove = { 3 } },
    { "members", at = 0.7, add = { 3 } },
  },
}
