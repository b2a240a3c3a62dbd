-- raft/no-writes-after-failover fails available.
-- harrow: --target raft --seed 1 --time 5
local scenario = (function()
-- Repeatedly kills the leader with SIGKILL. The next leader must have everything that it acknowledged.
return {
  doc = "Kill the leader, let the rest elect another, start it again.",
  workload = register { keys = 8, clients = 10, rate = 200 },
  nemesis = every { min = 4, max = 7, duration = { 1, 4 }, fault = process.kill("leader") },
  checks = {
    linearizable(), available { within = 3 }, new_leader { optional = true }, majority_serves { optional = true },
  },
}
end)()

local changes = {
  min_ops = 1,
  nemesis = timeline {
    { "kill", at = 0.6, lasts = 0.6, nodes = { 4 } },
  },
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
