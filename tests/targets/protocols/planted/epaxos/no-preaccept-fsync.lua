-- epaxos/no-preaccept-fsync fails invariants: durable before promised.
-- harrow: --target epaxos --seed 7
return {
  nodes = 3, clients = 1, time = 0.1, settle = 50, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = {},
}
