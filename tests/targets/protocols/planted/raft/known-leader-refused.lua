-- raft/known-leader-refused fails invariants: leaders may return.
-- harrow: --target raft --seed 243
return {
  nodes = 3, clients = 1, time = 1.5, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "kill", at = 1.4, nodes = { 1 } },
  },
}
