-- store/lease-renewed-too-late fails leases.
-- harrow: --target raft --seed 155
return {
  nodes = 3, clients = 2, time = 1.8, settle = 10, min_ops = 1, stable = true,
  workload = leases { ttl = 1 },
  operations = {
    { at = 0.03, client = 2, f = "grant", key = "lease5", value = 1000 },
    { at = 0.64, client = 2, f = "grant", key = "lease7", value = 1000 },
    { at = 1.69, client = 2, f = "keepalive", key = "lease7" },
    { at = 1.7, client = 1, f = "read", key = "lease7" },
  },
  nemesis = {},
}
