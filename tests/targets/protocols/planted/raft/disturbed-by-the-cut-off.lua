-- raft/disturbed-by-the-cut-off fails available.
-- harrow: --target raft --seed 9318 --time 5
local scenario = (function()
-- Links work in only one direction. A leader that cannot send must be replaced, and one that cannot receive must stop
-- acting as leader.
return {
  doc = "Cut links in one direction, between the leader and others.",
  workload = register { keys = 8, clients = 10, rate = 150 },
  nemesis = every {
    min = 4, max = 7, duration = { 2, 6 },
    fault = function(cluster)
      local leader = cluster:await_leader()
      local others = cluster:without(leader)
      return choose {
        partition.one_way(leader, others), -- the leader cannot send
        partition.one_way(others, leader), -- the leader cannot receive
        partition.one_way(leader, choose(others)),
        partition.one_way(choose(others), leader),
      }
    end,
  },
  checks = { linearizable(), available { within = 3, during = true } },
}
end)()

local changes = {
  min_ops = 1, stable = true,
  nemesis = timeline {
    { "link", at = 0.8, lasts = 4, cut = true, from = { 1, 2, 3, 5 }, to = { 4 } },
  },
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
