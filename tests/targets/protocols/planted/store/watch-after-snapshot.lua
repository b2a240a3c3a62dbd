-- store/watch-after-snapshot fails watch.
-- harrow: --target raft --seed 4713
return {
  nodes = 3, clients = 3, time = 2.1, settle = 42, min_ops = 1, stable = true,
  cluster = { clock_drift_ppm = 200000, snapshot_entries = 20 },
  workload = registry { clients = 4, services = 2, ttl = 2, watchers = 2 },
  operations = {
    { at = 0.7, client = 3, f = "register", key = "service1", value = 6 },
    { at = 0.9, client = 3, f = "register", key = "service1", value = 7 },
    { at = 0.9, client = 2, f = "register", key = "service2", value = 9 },
    { at = 1.1, client = 2, f = "register", key = "service1", value = 10 },
    { at = 1.2, client = 3, f = "register", key = "service1", value = 8 },
    { at = 1.4, client = 3, f = "register", key = "service1", value = 12 },
    { at = 1.6, client = 2, f = "register", key = "service2", value = 14 },
    { at = 1.6, client = 2, f = "remove", key = "service2" },
    { at = 1.7, client = 2, f = "register", key = "service2", value = 15 },
    { at = 2, client = 2, f = "remove", key = "service2" },
  },
  nemesis = timeline {
    { "disk", at = 2, capacity = 2000, nodes = { 3 } },
  },
}
