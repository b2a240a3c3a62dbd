-- The payloads go round the memory of the log, and fill it while a quorum is missing. Most values of `register` would
-- be far below its `value_bytes`.
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = choose { 3, 3, 4, 5 }, time = 7, client = { timeout = 3, try_timeout = 0.6 },
  cluster = { snapshot_entries = choose { 20, 2000, 2000 }, segment_bytes = choose { 1 << 17, 8 << 20 } },
  workload = generator { clients = choose { 10, 100 }, gen.rate(50, function()
    local key, value = "k" .. random(6), random(1 << 30) .. ("x"):rep(random(5000, 15000))
    return chance(0.1) and { f = "read", key = key } or { f = "write", key = key, value = value }
  end) },
  nemesis = anything { faults = { "kill", "cut", "pause", "loss" } },
}
