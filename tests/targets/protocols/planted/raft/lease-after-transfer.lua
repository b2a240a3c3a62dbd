-- raft/lease-after-transfer fails invariants: leases exclude writes.
-- harrow: --target raft --seed 1916
return {
  nodes = 3, clients = 1, time = 0.9, settle = 36, min_ops = 1, stable = true,
  cluster = { reads = "lease", election_timeout = 0.15, heartbeat = 0.03 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.59, client = 1, f = "write", key = "k0", value = 1 },
    { at = 0.81, client = 1, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.3, lasts = 0.5, delay = 0.03, between = { { 1, 3 }, { 2 } } },
    { "transfer", at = 0.58, to = 3 },
    { "transfer", at = 0.6, to = 2 },
    { "link", at = 0.7, delay = 0.1, from = { 1, 2 }, to = { 3 } },
  },
}
