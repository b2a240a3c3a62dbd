-- paxos/repeats-payloads fails throughput.
-- harrow: --target paxos --seed 4653 --time 10.6
local scenario = (function()
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = 3, time = 16,
  cluster = { election_timeout = 0.6, heartbeat = 0.02 },
  client = { timeout = 10, try_timeout = 5 },
  network = { latency = 0.001, bandwidth = 30000 },
  workload = register { clients = 16, rate = 0, keys = 16, mix = { write = 1 }, value_bytes = 4000 },
  checks = { linearizable(), throughput { at_least = 5, from = 8 } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  spares = 0,
  nemesis = {},
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
