-- chain/resends-backlog fails success.
-- harrow: --target chain --seed 8517 --time 59.8
local scenario = (function()
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = 3, time = 78, preconnect = false,
  cluster = { election_timeout = 0.6, heartbeat = 0.2 },
  client = { timeout = 6, try_timeout = 0.5 },
  network = { latency = 0.001 },
  workload = register { clients = 300, rate = 5, keys = 50, mix = { read = 0, write = 1 }, value_bytes = 4000 },
  surge = { from = 7.2, to = 21.6, factor = 15 },
  nemesis = {
    every { fault = network.rate { bytes_per_s = 30000, clients = true },
      after = 0, min = 0, max = 0.001, duration = 78, times = 1 },
    every { fault = function() return choose { process.kill("leader"), process.kill("all"),
        process.pause("leader"), partition.halves(), network.loss { p = 0.3 } } end,
      after = 8.4, before = 19.2, min = 0, max = 1.2, duration = { 1.2, 4.8 } },
  },
  checks = { linearizable(), success { at_least = 0.9, from = 57.6, to = 72 } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  spares = 0,
  preconnect = false,
  nemesis = timeline {
    { "link", at = 0.00021, rate = 30000, from = { 1, 2, 3, 4 }, to = { 1, 2, 3, 4 } },
    { "kill", at = 9.4, lasts = 3.5, nodes = { 1, 2, 3 } },
  },
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
