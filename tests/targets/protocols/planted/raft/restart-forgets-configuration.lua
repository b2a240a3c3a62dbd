-- raft/restart-forgets-configuration fails invariants: configuration follows the log.
-- harrow: --target raft --seed 1
return {
  nodes = 3, spares = 1, clients = 1, time = 0.7, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "members", at = 0.6, add = { 4 }, remove = { 1 } },
    { "kill", at = 0.6, when = "a leader left a joint configuration", on = 2, nodes = { 2 } },
  },
}
