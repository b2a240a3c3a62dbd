-- paxos/read-round-reused fails invariants: reads are current.
-- harrow: --target paxos --seed 5376
return {
  nodes = 3, clients = 6, time = 2.9, settle = 42, min_ops = 1, stable = true,
  network = { latency = 0.01, jitter = 0.005 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.6, client = 3, f = "write", key = "k0", value = 1 },
    { at = 1.5, client = 1, f = "read", key = "k0" },
    { at = 2.7, client = 6, f = "write", key = "k0", value = 2 },
    { at = 2.897, client = 4, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.6, lasts = 0.7, delay = 1.5, between = { { 1 }, { 2, 3 } } },
    { "link", at = 0.8, when = "a node recovered its log", on = 1, hold = true, between = { { 1 }, { 2, 3 } } },
    { "kill", at = 2.2, lasts = 0.01, nodes = { 1 } },
  },
}
