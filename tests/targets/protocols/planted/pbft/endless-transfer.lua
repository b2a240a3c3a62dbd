-- pbft/endless-transfer fails catches_up.
-- harrow: --target pbft --seed 346 --time 10
local scenario = (function()
return {
  nodes = 4, time = 15, settle = 36, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15, heartbeat = 0.03, reads = "index", snapshot_entries = 4, message_bytes = 512,
    log_entries = 256, segment_bytes = 8388608, snapshot_bytes = 1048576, sync = { 0.0002, 0.002 }, costs = "measured",
    clock_drift_ppm = 50000 },
  client = { timeout = 3, pinned = false, try_timeout = 0.3 },
  network = { latency = 0.0005, jitter = 0.00025 },
  workload = transactions { clients = 8, rate = 15, keys = 1, lists = false },
  nemesis = {
    every { fault = network.duplicate { p = 0.2, from = "leader" },
      after = 2.45, before = 6, min = 0.03, max = 0.15, duration = { 0.3, 1.2 } },
    every { fault = network.loss { p = 0.1 },
      after = 2.45, before = 6, min = 0.03, max = 0.15, duration = { 0.3, 1.2 } },
    every { fault = network.loss { p = 0.3, to = "leader" },
      after = 2.45, before = 6, min = 0.03, max = 0.15, duration = { 0.15, 0.6 } },
    every { fault = process.lie { 4 },
      after = 2.45, max = 0.15, duration = 86400 },
    every { fault = partition.one("random"),
      after = 2.45, before = 6, min = 0.15, max = 0.45, duration = { 0.3, 0.9 } },
  },
  checks = { transactions { clients = 8, rate = 15, keys = 1, lists = false }, majority_serves { within = 4.5 },
    catches_up { within = 4.5 } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  spares = 0,
  nemesis = timeline {
    { "link", at = 2.5, lasts = 2.1, loss = 0.1 },
    { "lie", at = 2.6, how = "empty", field = "payload", receivers = { 1 }, nodes = { 4 } },
    { "link", at = 2.7, lasts = 0.7, cut = true, between = { { 1, 2, 3 }, { 4 } } },
    { "link", at = 2.8, lasts = 0.4, loss = 0.3, from = { 2, 3, 4 }, to = { 1 } },
    { "link", at = 3.6, lasts = 0.5, loss = 0.3, from = { 2, 3, 4 }, to = { 1 } },
    { "link", at = 3.76, lasts = 0.85, cut = true, between = { { 1 }, { 2, 3, 4 } } },
  },
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
