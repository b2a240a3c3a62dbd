-- store/past-is-present fails old-reads.
-- harrow: --target raft --seed 8643
return {
  nodes = 3, clients = 4, time = 0.8, settle = 10, min_ops = 1, stable = true,
  workload = history { keys = 3 },
  operations = {
    { at = 0.4, client = 3, f = "write", key = "k1", value = 7 },
    { at = 0.5, client = 1, f = "write", key = "k3", value = 15 },
    { at = 0.7, client = 4, f = "write", key = "k3", value = 21 },
  },
  nemesis = {},
}
