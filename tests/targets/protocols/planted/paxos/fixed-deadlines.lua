-- paxos/fixed-deadlines fails success.
-- harrow: --target paxos --seed 5769 --time 134.5
local scenario = (function()
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = 5, time = 175.2, preconnect = false,
  cluster = { election_timeout = 0.6, heartbeat = 0.12 },
  client = { timeout = 28.8, try_timeout = 0.72 },
  network = { latency = 0.001 },
  workload = register { clients = 100, rate = 0.6944, keys = 50, mix = { read = 0, write = 1 }, value_bytes = 0 },
  surge = { from = 7.2, to = 21.6, factor = 4 },
  nemesis = {
    every { fault = disk.slow("all", { by = 0.48 }),
      after = 3.6, min = 0, max = 0.001, duration = 175.2, times = 1 },
  },
  checks = { linearizable(), success { at_least = 0.9, from = 103.2, to = 146.4 } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  spares = 0,
  preconnect = false,
  nemesis = timeline {
    { "disk", at = 3.6, io_delay = 0.48, nodes = { 2, 3, 4, 5 } },
  },
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
