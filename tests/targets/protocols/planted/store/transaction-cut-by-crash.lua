-- store/transaction-cut-by-crash fails rw-register.
-- harrow: --target raft --seed 5481
return {
  nodes = 3, clients = 3, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = config { keys = 3 },
  operations = {
    { at = 0.04, client = 3, f = "txn", value = { { "w", "config1", 1 }, { "w", "config2", 1 }, { "w", "config3",
      1 } } },
    { at = 0.08, client = 1, f = "txn", value = { { "r", "config1", nil, n = 3 }, { "r", "config2", nil, n = 3 }, { "r",
      "config3", nil, n = 3 } } },
  },
  nemesis = {},
}
