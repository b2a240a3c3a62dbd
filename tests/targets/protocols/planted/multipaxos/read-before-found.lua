-- multipaxos/read-before-found fails invariants: reads are current.
-- harrow: --target multipaxos --seed 9823
return {
  nodes = 5, clients = 1, time = 1.8, settle = 10, min_ops = 1, stable = true,
  cluster = { sync = { 0.01, 0.04 } },
  workload = register { keys = 1 },
  operations = {
    { at = 1.4, client = 1, f = "write", key = "k0", value = 1 },
    { at = 1.5, client = 1, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 1.5, cut = true, between = { { 1, 2, 3, 5 }, { 4 } } },
  },
}
