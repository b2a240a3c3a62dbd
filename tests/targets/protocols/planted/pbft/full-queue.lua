-- pbft/full-queue fails majority_serves.
-- harrow: --target pbft --seed 4 --time 12
local scenario = (function()
return {
  nodes = 4, time = 27, settle = 42, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.3, heartbeat = 0.06, reads = "lease", snapshot_entries = 4, message_bytes = 512,
    log_entries = 256, segment_bytes = 8388608, snapshot_bytes = 1048576, sync = { 0.002, 0.01 }, costs = "none",
    clock_drift_ppm = 50000 },
  client = { timeout = 6, pinned = false, try_timeout = 0.6 },
  network = { latency = 0.015, jitter = 0.0075 },
  workload = leases { clients = 8, ttl = 0.9, renewals = 40, pause = 0.5 },
  nemesis = {
    every { fault = clock.skew("follower"),
      after = 2.9, before = 9, min = 0.3, max = 1.2, duration = { 0.3, 1.2 } },
    every { fault = network.clog { nodes = "some", step = { 0.03, 0.6 } },
      after = 3.8, before = 9, min = 0.3, max = 1.2, duration = { 1.5, 6 } },
    every { on = "follower", fault = all_of(network.late { p = 0.5, by = { 0.3, 3 }, to = "there" },
        network.late { p = 0.1, by = { 0.3, 3 }, nodes = "there" },
        network.late { p = 0.2, by = { 0.3, 1.5 }, clients = "only", to = "all" }),
      after = 2.9, before = 9, min = 0.06, max = 0.3, duration = { 0.6, 2.4 } },
    every { fault = process.lie { 1 },
      after = 2.9, max = 0.3, duration = 86400 },
    every { fault = partition.one("follower"),
      after = 2.9, before = 9, min = 0.3, max = 0.9, duration = { 0.6, 1.8 } },
  },
  checks = { leases { clients = 8, ttl = 0.9, renewals = 40, pause = 0.5 }, majority_serves { within = 9 },
    catches_up { within = 9 } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  spares = 0,
  nemesis = timeline {
    { "lie", at = 0.6, how = "changed", field = "payload", copies = 1000, nodes = { 1 } },
  },
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
