-- Shows the stale reads of raft/leader-reads-locally also in real time. The answers to the leader get later step by
-- step, so it still hears them for two seconds after a cut. On a late machine it may resign, so there are three tries.
local function deceive(cluster, leader)
  local others, delays = cluster:without(leader), {}
  for i = 1, 25 do
    delays[i] = cluster:start(network.delay { from = others, to = leader, by = 0.08, jitter = 0 })
    sleep(0.15)
  end
  cluster:during(partition.one_way(leader, others), 3)
  for _, delay in ipairs(delays) do cluster:stop(delay) end
end

return {
  time = 24,
  client = { pinned = true },
  cluster = { reads = "index" },
  workload = register { keys = 1, clients = 250, rate = 200, mix = { read = 9, write = 1 } },
  nemesis = function(cluster)
    for _ = 1, 3 do
      sleep(1)
      local leader = cluster:await_leader()
      if leader then deceive(cluster, leader) end
    end
  end,
  checks = { linearizable() },
}
