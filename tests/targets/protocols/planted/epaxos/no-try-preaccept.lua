-- epaxos/no-try-preaccept fails invariants: dependencies rest on a quorum.
-- harrow: --target epaxos --seed 6137
return {
  nodes = 5, clients = 2, time = 1.1, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 3 },
  operations = {
    { at = 0.6, client = 1, f = "read", key = "k2" },
    { at = 0.7, client = 1, f = "write", key = "k2", value = 1 },
    { at = 0.73, client = 2, f = "write", key = "k2", value = 2 },
  },
  nemesis = timeline {
    { "pause", at = 0.6, nodes = { 3 } },
    { "link", at = 0.7, cut = true, links = { { 4, 5 }, { 3, 5 }, { 2, 4 }, { 1, 3 }, { 1, 2 } } },
  },
}
