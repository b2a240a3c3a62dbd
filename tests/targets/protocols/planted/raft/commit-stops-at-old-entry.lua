-- raft/commit-stops-at-old-entry fails majority_serves.
-- harrow: --target raft --seed 1150 --time 23.5
local scenario = (function()
return {
  nodes = 7, time = 52, settle = 50, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.5, heartbeat = 0.167, reads = "lease", snapshot_entries = 2000,
    message_bytes = 16384,
    log_entries = 8192, sync = { 0.002, 0.01 } },
  client = { timeout = 2, pinned = false, try_timeout = 1 },
  network = { latency = 0.0002, jitter = 0.0001 },
  workload = register { clients = 20, rate = 60, keys = 2, mix = { read = 1, write = 3, cas = 2 } },
  nemesis = {
    every { fault = all_of(network.delay { by = 0.5, jitter = 0 }, network.delay { by = 1.5, jitter = 0,
      clients = "only", nodes = "leader" }),
      after = 2, before = 12, min = 0.5, max = 2, duration = { 1, 4 } },
    every { fault = partition.isolate("leader"),
      after = 3.5, before = 12, min = 0.1, max = 0.5, duration = { 0.5, 2 } },
    every { fault = partition.isolate("minority"),
      after = 9, min = 0.5, max = 3, duration = 86400 },
  },
  checks = { linearizable(), majority_serves { within = 20 }, catches_up { within = 20 } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  nemesis = timeline {
    { "link", at = 1, cut = true, between = { { 1, 6, 7 }, { 2, 3, 4, 5 } } },
  },
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
