-- raft/snapshot-of-uncommitted-members fails invariants: snapshots hold their configuration.
-- harrow: --target raft --seed 9525
return {
  nodes = 3, spares = 2, clients = 3, time = 0.9, settle = 10, min_ops = 1, stable = true,
  cluster = { snapshot_entries = 20 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.6, client = 3, f = "write", key = "k0", value = 1 },
    { at = 0.6, client = 2, f = "write", key = "k0", value = 2 },
    { at = 0.8, client = 2, f = "write", key = "k0", value = 3 },
    { at = 0.8, client = 3, f = "cas", key = "k0", value = { 2, 4 } },
    { at = 0.8, client = 1, f = "cas", key = "k0", value = { 3, 5 } },
    { at = 0.8, client = 3, f = "write", key = "k0", value = 6 },
  },
  nemesis = timeline {
    { "members", at = 0.5, remove = { 1 } },
    { "members", at = 0.6, add = { 4 } },
    { "members", at = 0.6, remove = { 2 } },
    { "members", at = 0.6, add = { 1, 2 } },
    { "members", at = 0.8, add = { 5 } },
  },
}
