-- store/lease-ends-at-failover fails leases.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 3, time = 1.3, settle = 10, min_ops = 1, stable = true,
  workload = leases { ttl = 1 },
  operations = {
    { at = 0.6, client = 2, f = "grant", key = "lease132", value = 1000 },
    { at = 0.6, client = 1, f = "grant", key = "lease138", value = 1000 },
    { at = 1.2, client = 3, f = "read", key = "lease138" },
  },
  nemesis = timeline {
    { "link", at = 0.8, cut = true, between = { { 1, 3 }, { 2 } } },
  },
}
