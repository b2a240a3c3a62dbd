-- paxos/read-ignores-accepts fails invariants: the log ends as reported.
-- harrow: --target paxos --seed 8141
return {
  nodes = 3, clients = 3, time = 0.9, settle = 10, min_ops = 1, stable = true,
  cluster = { sync = { 0.01, 0.04 } },
  network = { latency = 0.005, jitter = 0.002 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.6, client = 3, f = "write", key = "k0", value = 1 },
    { at = 0.88, client = 2, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.8, cut = true, between = { { 1, 2 }, { 3 } } },
  },
}
