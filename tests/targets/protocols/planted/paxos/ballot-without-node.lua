-- paxos/ballot-without-node fails invariants: one value a ballot.
-- harrow: --target paxos --seed 3441
return {
  nodes = 3, clients = 2, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 3 },
  operations = {
    { at = 0.02, client = 1, f = "write", key = "k1", value = 1 },
    { at = 0.03, client = 2, f = "write", key = "k2", value = 2 },
  },
  nemesis = {},
}
