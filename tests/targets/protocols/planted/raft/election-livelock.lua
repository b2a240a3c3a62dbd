-- raft/election-livelock fails majority_serves.
-- harrow: --target raft --seed 3366 --time 5.3
local scenario = (function()
-- Partitions the cluster into a majority and a minority. Only the majority may serve, wherever the leader was.
return {
  doc = "Split five nodes into three and two; half of the time the leader is among the two.",
  workload = append { keys = 4, clients = 10, rate = 100 },
  client = { pinned = "side" },
  nemesis = every {
    min = 4, max = 7, duration = { 3, 8 },
    fault = function()
      return partition.majority_minority { leader = choose { "minority", "majority" } }
    end,
  },
  checks = {
    append(), available { within = 3 }, majority_serves { optional = true }, minority_refuses { optional = true },
  },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  nemesis = timeline {
    { "link", at = 0.9, lasts = 4.2, cut = true, between = { { 1, 2, 5 }, { 3, 4 } } },
  },
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
