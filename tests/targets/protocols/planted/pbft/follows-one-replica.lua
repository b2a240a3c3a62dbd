-- pbft/follows-one-replica fails majority_serves.
-- harrow: --target pbft --seed 362 --time 5.4
local scenario = (function()
return {
  nodes = 4, time = 72, settle = 36, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15, heartbeat = 0.03, reads = "lease", snapshot_entries = 2000, message_bytes = 512,
    log_entries = 8192, segment_bytes = 8388608, snapshot_bytes = 1048576, sync = { 0.0002, 0.002 }, costs = "none",
    clock_drift_ppm = 50000,
    store_change_bytes = 400 },
  client = { timeout = 3, pinned = false, try_timeout = 0.3 },
  network = { latency = 0.0075, jitter = 0.00375 },
  workload = transactions { clients = 10, rate = 100, keys = 16, lists = false },
  nemesis = {
    every { fault = disk.stall("leader", { by = 1.2 }),
      after = 2.45, before = 63, min = 0.15, max = 0.6, duration = { 0.75, 3 } },
    every { fault = partition.one_way("leader", "followers"),
      after = 2.9, before = 63, min = 1.5, max = 4.5, duration = { 0.3, 1.2 } },
    every { on = "leader", fault = all_of(network.lag { from = "peers", to = "there", by = 0.21, step = 0.075 },
      partition.one_way("there", "peers")),
      after = 2.9, before = 63, min = 0.15, max = 0.6, duration = { 0.3, 1.2 } },
    every { fault = process.lie { 1 },
      after = 2.45, max = 0.15, duration = 86400 },
    every { fault = partition.one("follower"),
      after = 2.45, before = 63, min = 0.15, max = 0.45, duration = { 0.3, 0.9 } },
  },
  checks = { transactions { clients = 10, rate = 100, keys = 16, lists = false }, majority_serves { within = 4.5 },
    catches_up { within = 4.5 } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  spares = 0,
  nemesis = timeline {
    { "lie", at = 0.3, how = "plus_one", field = "view", nodes = { 1 } },
  },
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
