-- pbft/same-source-again fails catches_up.
-- harrow: --target pbft --seed 2797 --time 22.6
local scenario = (function()
return {
  nodes = 4, time = 44, settle = 50, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.5, heartbeat = 0.167, reads = "lease", snapshot_entries = 8, message_bytes = 16384,
    log_entries = 256, segment_bytes = 8388608, snapshot_bytes = 1048576, sync = { 0.0002, 0.002 }, costs = "none",
    clock_drift_ppm = 50000 },
  client = { timeout = 10, pinned = false, try_timeout = 1 },
  network = { latency = 0.002, jitter = 0.001 },
  workload = long_fork { clients = 4, rate = 60 },
  nemesis = {
    every { fault = process.kill("random"),
      after = 5, before = 14, min = 0.5, max = 2, duration = { 1, 4 } },
    every { on = "leader", fault = all_of(network.lag { from = "peers", to = "there", by = 1.75, step = 0.25 },
      partition.one_way("there", "peers")),
      after = 5, before = 14, min = 0.5, max = 2, duration = { 2.5, 10 } },
    every { on = "leader", fault = staggered({ 0.5, 1 }, network.loss { p = 0.1, nodes = "there" },
        network.late { p = 0.5, by = { 0.5, 1.5 }, nodes = "there" },
        disk.stall("leader", { by = 4 })),
      after = 3.5, before = 14, min = 0.5, max = 2, duration = { 1, 4 } },
    every { fault = process.lie { 1 },
      after = 3.5, max = 0.5, duration = 86400 },
    every { fault = partition.one("follower"),
      after = 3.5, before = 14, min = 0.5, max = 1.5, duration = { 1, 3 } },
  },
  checks = { long_fork { clients = 4, rate = 60 }, majority_serves { within = 15 }, catches_up { within = 15 } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  spares = 0,
  nemesis = timeline {
    { "lie", at = 1, how = "empty", field = "payload", nodes = { 1 } },
    { "link", at = 1, lasts = 4.6, delay = 1.8, from = { 1, 2, 4 }, to = { 3 } },
    { "link", at = 1, lasts = 4.6, cut = true, from = { 3 }, to = { 1, 2, 4 } },
  },
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
