-- epaxos/conflicts-not-reported fails invariants: interfering commands wait.
-- harrow: --target epaxos --seed 9855
return {
  nodes = 5, clients = 5, time = 3.2, settle = 36, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.3, client = 5, f = "read", key = "k0" },
    { at = 1.5, client = 1, f = "write", key = "k0", value = 1 },
  },
  nemesis = timeline {
    { "link", at = 0.3, cut = true, between = { { 1, 3, 4 }, { 2, 5 } } },
  },
}
