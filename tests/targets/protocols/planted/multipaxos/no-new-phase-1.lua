-- multipaxos/no-new-phase-1 fails invariants: one configuration a ballot.
-- harrow: --target multipaxos --seed 100000006
return {
  nodes = 3, clients = 1, time = 0.8, settle = 42, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "members", at = 0.8, remove = { 1 } },
  },
}
