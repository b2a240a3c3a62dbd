-- store/timeout-is-failure fails linearizable.
-- harrow: --target raft --seed 9669
return {
  nodes = 3, clients = 3, time = 2, settle = 50, min_ops = 1, stable = true,
  client = { timeout = 2 },
  workload = register { keys = 1 },
  checks = { linearizable() },
  operations = {
    { at = 0.6, client = 2, f = "cas", key = "k0", value = { 1, 2 } },
    { at = 0.7, client = 3, f = "write", key = "k0", value = 3 },
    { at = 0.9, client = 1, f = "cas", key = "k0", value = { 4, 5 } },
    { at = 1, client = 2, f = "write", key = "k0", value = 6 },
  },
  nemesis = timeline {
    { "link", at = 0.8, delay = 1.5, between = { { 3 }, { 4 } } },
  },
}
