-- epaxos/no-try-preaccept fails invariants: dependencies rest on a quorum.
-- harrow: --target epaxos --seed 3667
return {
  nodes = 5, clients = 4, time = 0.8, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 0.6, client = 4, f = "write", key = "k0", value = 1 },
    { at = 0.6, client = 3, f = "write", key = "k0", value = 2 },
  },
  nemesis = timeline {
    { "link", at = 0.6, cut = true, between = { { 1, 3, 5 }, { 2, 4 } } },
  },
}
