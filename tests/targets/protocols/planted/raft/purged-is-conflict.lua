-- raft/purged-is-conflict fails invariants: assertion.
-- harrow: --target raft --seed 144
return {
  nodes = 5, clients = 5, time = 0.9, settle = 10, min_ops = 1,
  cluster = { snapshot_entries = 8 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.35, client = 4, f = "write", key = "k0", value = 1 },
    { at = 0.375, client = 1, f = "write", key = "k0", value = 2 },
    { at = 0.376, client = 5, f = "write", key = "k0", value = 3 },
    { at = 0.4, client = 2, f = "write", key = "k0", value = 4 },
  },
  nemesis = timeline {
    { "link", at = 0.38, cut = true, between = { { 1, 2, 3, 5 }, { 4 } } },
    { "link", at = 0.87, late = 1, late_by = 0.07, message = "append?", nth = 1, from = { 5 }, to = { 2 } },
  },
}
