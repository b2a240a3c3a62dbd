-- raft/configuration-on-apply fails invariants: configuration follows the log.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 1, time = 0.5, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "members", at = 0.5, remove = { 1 } },
  },
}
