-- store/no-leases fails recovers.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 2, time = 0.1, settle = 10, min_ops = 1, stable = true,
  cluster = { snapshot_entries = 100 },
  workload = leases { ttl = 1 },
  operations = {
    { at = 0.01, client = 2, f = "grant", key = "lease5", value = 1000 },
  },
  nemesis = {},
}
