-- raft/joint-left-early fails invariants: one change at a time.
-- harrow: --target raft --seed 4382
return {
  nodes = 3, clients = 1, time = 0.8, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "kill", at = 0.6, when = "a leader entered a joint configuration", on = 1, nodes = { 1 } },
    { "members", at = 0.7, remove = { 1, 2 } },
  },
}
