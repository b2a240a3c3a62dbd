-- epaxos/leader-ignored fails invariants: dependencies rest on a quorum.
-- harrow: --target epaxos --seed 8520
return {
  nodes = 5, clients = 3, time = 2.1, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 0.88, client = 3, f = "cas", key = "k0", value = { 1, 2 } },
  },
  nemesis = timeline {
    { "disk", at = 0.6, stall = 0.2, nodes = { 3 } },
    { "link", at = 1, cut = true, between = { { 1, 2, 4 }, { 3, 5 } } },
    { "disk", at = 1.4, stall = 0.2, nodes = { 2 } },
  },
}
