-- 200 clients overload a slow protocol. harrow must not keep it overloaded by repeating all final reads at once.
-- harrow: --target paxos --seed 6564
return {
  nodes = 3, time = 6, settle = 36, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15, heartbeat = 0.03, reads = "lease", snapshot_entries = 20, message_bytes = 512,
    log_entries = 8192, segment_bytes = 8192, snapshot_bytes = 1024, sync = { 0.002, 0.01 }, costs = "none",
    clock_drift_ppm = 50000 },
  client = { timeout = 0.6, pinned = false, try_timeout = 0.3 },
  network = { latency = 0.0075, jitter = 0.00375 },
  workload = register { clients = 200, rate = 2000, keys = 2000, mix = { read = 1, write = 3 } },
  nemesis = {
    every { fault = process.kill("follower"),
      after = 1.4, min = 0.15, max = 0.6, duration = { 0.15, 0.6 } },
    every { fault = process.restart("random", { down = 0.1 }),
      after = 1.4, min = 0.15, max = 0.6, duration = { 0.3, 1.2 } },
    every { fault = process.kill("random"),
      after = 1.4, min = 0.03, max = 0.15, duration = { 0.15, 0.6 } },
  },
}
