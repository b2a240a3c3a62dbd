-- raft/read-before-own-commit fails invariants: reads are current.
-- harrow: --target raft --seed 4433
return {
  nodes = 3, clients = 5, time = 1.2, settle = 10, min_ops = 1, stable = true,
  cluster = { sync = { 0.01, 0.04 } },
  workload = register { keys = 1 },
  operations = {
    { at = 0.8, client = 2, f = "write", key = "k0", value = 1 },
    { at = 0.9, client = 5, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.9, cut = true, between = { { 1, 3 }, { 2 } } },
  },
}
