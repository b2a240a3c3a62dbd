-- store/ended-lease-renewed fails leases.
-- harrow: --target raft --seed 2
return {
  nodes = 3, clients = 3, time = 1.7, settle = 10, min_ops = 1, stable = true,
  workload = leases { ttl = 1 },
  operations = {
    { at = 0.02, client = 1, f = "grant", key = "lease1", value = 1000 },
    { at = 0.5, client = 1, f = "keepalive", key = "lease1" },
    { at = 1.57, client = 1, f = "keepalive", key = "lease1" },
    { at = 1.6, client = 3, f = "read", key = "lease1" },
  },
  nemesis = {},
}
