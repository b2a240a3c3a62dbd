-- Messages are lost, or later than an election timeout, so that elections and recoveries compete. Then as many nodes
-- as the cluster tolerates go down, and only some kinds of their last messages arrive. The others must finish what
-- these have begun, in half of the rounds after a restart.
local MESSAGES, nodes = message_names(), choose { 3, 5, 5, 5, 5, 7 }
local byzantine = target_facts().byzantine and (nodes - 1) // 3 or 0
local outside_quorum = (nodes - byzantine - 1) // 2
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = nodes, time = 33, client = { timeout = 2, try_timeout = 0.3 },
  cluster = { election_timeout = 0.15, heartbeat = 0.05, snapshot_entries = choose { 4, 20, 200 }, log_entries = 1024 },
  workload = register { clients = 30, rate = choose { 10, 20 }, keys = choose { 1, 2, 4 } },
  nemesis = function(cluster)
    for _ = 1, 3 do
      sleep(1)
      local doomed = { table.unpack(shuffle(cluster:without {}), 1, outside_quorum) }
      local noise = cluster:start(all_of(network.loss { p = choose { 0.1, 0.3 } },
        network.late { p = choose { 0.1, 0.3 }, by = { 0.05, 0.5 } }))
      for _ = 1, choose { 0, 2, 4 } do
        cluster:during(choose { partition.halves(), partition.ring(), partition.bridge(), partition.one("random"),
          process.kill("random") }, uniform(0.1, 0.8))
      end
      local losses = {}
      for _, name in ipairs(MESSAGES) do
        local to = choose { "all", "all", "majority" }
        if chance(0.4) then losses[#losses + 1] = network.loss { p = 1, message = name, from = doomed, to = to } end
      end
      cluster:during(all_of(network.loss { p = 0.1 }, table.unpack(losses)), uniform(0.1, 0.6))

      local deaths = cluster:start(process.kill(doomed))
      if chance(0.5) then cluster:during(process.kill("all"), 0.01) end
      sleep(choose { 0, 1 })
      cluster:stop(noise)
      sleep(7)
      cluster:stop(deaths)
    end
  end,
  checks = { linearizable(), majority_serves { within = 6 }, catches_up { within = 6 } },
}
