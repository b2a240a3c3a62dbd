-- paxos/repeats-payloads fails throughput_recovers.
-- harrow: --target paxos --seed 321 --time 45.6
local scenario = (function()
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = 3, time = 52,
  cluster = { election_timeout = 0.6, heartbeat = 0.03 },
  client = { timeout = 8, try_timeout = 2 },
  network = { latency = 0.001, bandwidth = 30000 },
  workload = register { clients = 100, rate = 5, keys = 16, mix = { write = 1 }, value_bytes = 4000 },
  surge = { from = 8, to = 11, factor = 20 },
  checks = { linearizable(), throughput_recovers { within = 15 } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  spares = 0,
  nemesis = {},
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
