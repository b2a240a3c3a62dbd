-- store/comparison-lags fails fenced-mutex.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 6, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = lock { clients = 6, fencing = false, hold = 0.5, keys = 1, ttl = 5 },
  nemesis = {},
}
