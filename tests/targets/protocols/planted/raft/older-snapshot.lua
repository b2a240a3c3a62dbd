-- raft/older-snapshot fails invariants: commit index rises.
-- harrow: --target raft --seed 363
return {
  nodes = 3, clients = 10, time = 1.5, settle = 10, min_ops = 1,
  cluster = { snapshot_entries = 8 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.9, client = 1, f = "write", key = "k0", value = 1 },
    { at = 0.9, client = 4, f = "write", key = "k0", value = 2 },
    { at = 0.9, client = 1, f = "write", key = "k0", value = 3 },
    { at = 0.9, client = 4, f = "write", key = "k0", value = 4 },
    { at = 0.91, client = 3, f = "write", key = "k0", value = 5 },
    { at = 1.266, client = 7, f = "write", key = "k0", value = 6 },
    { at = 1.27, client = 4, f = "write", key = "k0", value = 7 },
    { at = 1.31, client = 4, f = "write", key = "k0", value = 8 },
    { at = 1.386, client = 7, f = "write", key = "k0", value = 9 },
    { at = 1.386, client = 1, f = "write", key = "k0", value = 10 },
    { at = 1.4, client = 4, f = "write", key = "k0", value = 11 },
    { at = 1.47, client = 7, f = "read", key = "k0" },
    { at = 1.47, client = 2, f = "write", key = "k0", value = 12 },
    { at = 1.47, client = 10, f = "write", key = "k0", value = 13 },
    { at = 1.47, client = 4, f = "write", key = "k0", value = 14 },
  },
  nemesis = timeline {
    { "link", at = 1.07, reorder = 0.3, jitter = 0.1 },
  },
}
