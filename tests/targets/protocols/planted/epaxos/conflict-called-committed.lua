-- epaxos/conflict-called-committed fails invariants: answers match the records.
-- harrow: --target epaxos --seed 6198
return {
  nodes = 5, clients = 3, time = 2.1, settle = 50, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.5, heartbeat = 0.1 },
  workload = register { keys = 1 },
  operations = {
    { at = 1.3, client = 3, f = "read", key = "k0" },
    { at = 1.9, client = 2, f = "write", key = "k0", value = "v169..." },
  },
  nemesis = timeline {
    { "power", at = 1.3, nodes = { 5 } },
    { "link", at = 1.3, cut = true, between = { { 1, 2 }, { 3, 4, 5 } } },
  },
}
