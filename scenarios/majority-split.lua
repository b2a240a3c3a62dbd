-- Partitions the cluster into a majority and a minority. Only the majority may serve, wherever the leader was.
local byzantine = target_facts().byzantine -- three of five nodes would not be a quorum

return {
  doc = "Split five nodes into three and two; half of the time the leader is among the two.",
  workload = append { keys = 4, clients = 10, rate = 100 },
  client = { pinned = "side" },
  nemesis = every {
    min = 4, max = 7, duration = { 3, 8 },
    fault = function()
      if byzantine then return partition.isolate(choose { "leader", "follower" }) end
      return partition.majority_minority { leader = choose { "minority", "majority" } }
    end,
  },
  checks = {
    append(), available { within = 3 }, majority_serves { optional = true }, minority_refuses { optional = true },
  },
}
