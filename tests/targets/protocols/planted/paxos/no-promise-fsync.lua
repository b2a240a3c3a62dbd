-- paxos/no-promise-fsync fails invariants: durable before promised.
-- harrow: --target paxos --seed 1
return {
  nodes = 3, clients = 1, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = append { keys = 1 },
  operations = {
    { at = 0.03, client = 1, f = "append", key = "k0", value = 1 },
  },
  nemesis = {},
}
