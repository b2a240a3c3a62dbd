-- store/lease-by-local-clock fails invariants: equal states.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 3, time = 1.8, settle = 10, min_ops = 1, stable = true,
  workload = leases { ttl = 1 },
  operations = {
    { at = 0.7, client = 3, f = "grant", key = "lease7", value = 1000 },
    { at = 1.74, client = 3, f = "keepalive", key = "lease7" },
  },
  nemesis = {},
}
