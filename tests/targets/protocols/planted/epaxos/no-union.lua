-- epaxos/no-union fails invariants: dependencies rest on a quorum.
-- harrow: --target epaxos --seed 6706
return {
  nodes = 3, clients = 3, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 3 },
  operations = {
    { at = 0.03, client = 3, f = "write", key = "k2", value = 1 },
    { at = 0.03, client = 2, f = "write", key = "k2", value = 2 },
  },
  nemesis = {},
}
