-- store/key-without-lease fails leases.
-- harrow: --target raft --seed 9381
return {
  nodes = 3, clients = 2, time = 0.3, settle = 10, min_ops = 1, stable = true,
  workload = leases { ttl = 1 },
  operations = {
    { at = 0.1, client = 1, f = "grant", key = "lease2", value = 1000 },
    { at = 0.2, client = 2, f = "grant", key = "lease3", value = 1000 },
  },
  nemesis = {},
}
