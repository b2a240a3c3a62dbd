-- multipaxos/snapshot-without-members fails invariants: successive quorums meet.
-- harrow: --target multipaxos --seed 4513
return {
  nodes = 7, spares = 3, clients = 45, time = 2.7, settle = 42, min_ops = 1, stable = true,
  cluster = { heartbeat = 0.1, snapshot_entries = 8 },
  network = { latency = 0.01, jitter = 0.005 },
  workload = append { keys = 1 },
  operations = {
    { at = 0.4, client = 3, f = "append", key = "k0", value = 1 },
    { at = 0.5, client = 17, f = "append", key = "k0", value = 2 },
    { at = 0.7, client = 31, f = "append", key = "k0", value = 3 },
    { at = 1, client = 17, f = "append", key = "k0", value = 4 },
    { at = 1.5, client = 10, f = "append", key = "k0", value = 5 },
    { at = 1.8, client = 38, f = "append", key = "k0", value = 6 },
  },
  nemesis = timeline {
    { "members", at = 0.81, remove = { 6 } },
    { "members", at = 0.83, add = { 8 } },
    { "members", at = 1.1, remove = { 1 } },
    { "members", at = 1.76, add = { 10 } },
    { "link", at = 2.1, late = 0.2, late_by = 2.2, from = { 1, 2, 4, 5, 6, 7, 8, 9, 10 }, to = { 3 } },
    { "members", at = 2.3, remove = { 3 } },
    { "members", at = 2.7, remove = { 2 } },
  },
}
