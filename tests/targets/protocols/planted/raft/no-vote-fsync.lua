-- raft/no-vote-fsync fails invariants: durable before voting.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 1, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = {},
}
