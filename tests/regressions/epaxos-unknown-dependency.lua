-- A replica restarts with a committed command whose dependency only dead replicas know. It must still recover that.
-- harrow: --target epaxos --seed 4842
return {
  nodes = 5, clients = 3, time = 4, settle = 42, min_ops = 1, stable = true,
  cluster = { reads = "lease", heartbeat = 0.1, snapshot_entries = 8, message_bytes = 512 },
  client = { timeout = 1.2, try_timeout = 0.6 },
  network = { latency = 0.002, jitter = 0.001 },
  workload = append { keys = 1 },
  operations = {
    { at = 0.27, client = 3, f = "append", key = "k0", value = 1 },
    { at = 0.3, client = 1, f = "append", key = "k0", value = 2 },
    { at = 3.5, client = 2, f = "append", key = "k0", value = 3 },
  },
  nemesis = timeline {
    { "link", at = 0.25, lasts = 0.35, cut = true, from = { 3 }, to = { 2, 4, 5 } },
    { "kill", at = 0.3, forever = true, nodes = { 3 } },
    { "kill", at = 0.5, lasts = 0.4, nodes = { 2, 4, 5 } },
    { "kill", at = 0.9, forever = true, nodes = { 1 } },
  },
}
