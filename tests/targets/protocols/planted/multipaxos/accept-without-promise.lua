-- multipaxos/accept-without-promise fails invariants: durable before promised.
-- harrow: --target multipaxos --seed 4523
return {
  nodes = 3, clients = 1, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = {},
}
