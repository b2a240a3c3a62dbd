-- paxos/failed-cas-unordered fails linearizable.
-- harrow: --target paxos --seed 1
return {
  nodes = 3, clients = 2, time = 0.8, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  checks = { linearizable() },
  operations = {
    { at = 0.6, client = 1, f = "write", key = "k0", value = 1 },
    { at = 0.7, client = 2, f = "write", key = "k0", value = 2 },
    { at = 0.75, client = 1, f = "cas", key = "k0", value = { 2, 3 } },
  },
  nemesis = timeline {
    { "link", at = 0.7, cut = true, between = { { 1 }, { 2, 3 } } },
  },
}
