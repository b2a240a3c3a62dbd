-- epaxos/endless-dependencies fails latency.
-- harrow: --target epaxos --seed 5736 --time 7.1
local scenario = (function()
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = 5, time = 12,
  cluster = { election_timeout = 1, heartbeat = 0.2 },
  client = { timeout = 12, try_timeout = 12 },
  network = { latency = 0.1 },
  workload = register { clients = 600, rate = 2.5, keys = 1, mix = { write = 1 } },
  surge = { from = 5, factor = 40 },
  checks = { linearizable(), latency { p50 = 1.6, from = 7, to = 9 } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  spares = 0,
  nemesis = {},
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
