-- raft/one-node-refuses-writes fails recovers.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 1, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 0.06, client = 1, f = "write", key = "k0", value = 1 },
  },
  nemesis = {},
}
