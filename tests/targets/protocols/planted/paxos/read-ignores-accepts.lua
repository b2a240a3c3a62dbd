-- paxos/read-ignores-accepts fails invariants: reads are current.
-- harrow: --target paxos --seed 955
return {
  nodes = 3, clients = 9, time = 3, settle = 10, min_ops = 1,
  cluster = { sync = { 0.01, 0.04 } },
  network = { latency = 0.005, jitter = 0.002 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.78, client = 1, f = "write", key = "k0", value = 1 },
    { at = 1.2, client = 3, f = "write", key = "k0", value = 2 },
    { at = 1.2, client = 2, f = "read", key = "k0" },
    { at = 1.2, client = 2, f = "read", key = "k0" },
    { at = 1.215, client = 4, f = "write", key = "k0", value = 3 },
    { at = 1.22, client = 6, f = "read", key = "k0" },
    { at = 1.22, client = 5, f = "read", key = "k0" },
    { at = 1.22, client = 7, f = "read", key = "k0" },
    { at = 1.25, client = 2, f = "write", key = "k0", value = 4 },
    { at = 1.872, client = 3, f = "write", key = "k0", value = 5 },
    { at = 2, client = 9, f = "write", key = "k0", value = 6 },
    { at = 2.98, client = 3, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 2.96, cut = true, between = { { 1, 3 }, { 2 } } },
  },
}
