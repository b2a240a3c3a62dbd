-- multipaxos/ballot-without-node fails invariants: one leader a ballot.
-- harrow: --target multipaxos --seed 9100
return {
  nodes = 3, clients = 1, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = {},
}
