-- Two nodes are gone, and the recovery of one of their instances blocks the execution. Each restart of n3 adds eight
-- no-ops to its row, until the row is full. n3 must still take part in that recovery.
-- harrow: --target epaxos --seed 31016722
return {
  nodes = 5, time = 10, settle = 36, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15, heartbeat = 0.05, reads = "lease", snapshot_entries = 64, message_bytes = 2048,
    log_entries = 256, segment_bytes = 512, snapshot_bytes = 1048576, sync = { 0.0002, 0.002 }, costs = "none",
    clock_drift_ppm = 50000 },
  client = { timeout = 3, pinned = false, try_timeout = 0.6 },
  network = { latency = 0.0075, jitter = 0.00375 },
  workload = register { clients = 20, rate = 20, keys = 5, mix = { read = 3, write = 3, cas = 2 } },
  nemesis = {
    every { fault = process.destroy("leader"),
      after = 1.4, min = 0.03, max = 0.15, duration = { 0.3, 1.2 } },
    every { fault = network.late { p = 0.3, by = { 0.03, 1.5 } },
      after = 0.95, max = 0.15, duration = 86400 },
    every { fault = process.restart("random", { down = 0.01 }),
      after = 0.95, min = 0.045, max = 0.3, duration = 0.015 },
  },
}
