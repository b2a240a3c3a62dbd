-- store/sessions-not-in-snapshot fails invariants: snapshots hold their state.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 5, time = 0.8, settle = 10, min_ops = 1, stable = true,
  cluster = { snapshot_entries = 8 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.4, client = 3, f = "write", key = "k0", value = 1 },
    { at = 0.4, client = 2, f = "write", key = "k0", value = 2 },
    { at = 0.77, client = 5, f = "write", key = "k0", value = 3 },
    { at = 0.798, client = 5, f = "write", key = "k0", value = 4 },
  },
  nemesis = timeline {
    { "link", at = 0.4, cut = true, between = { { 1, 2 }, { 3 } } },
  },
}
