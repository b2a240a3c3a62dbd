-- store/range-lags fails queue.
-- harrow: --target raft --seed 2
return {
  nodes = 3, clients = 1, time = 0.5, settle = 10, min_ops = 1, stable = true,
  workload = queue { rate = 100 },
  operations = {
    { at = 0.4, client = 1, f = "enqueue", key = "queue", value = 13 },
  },
  nemesis = {},
}
