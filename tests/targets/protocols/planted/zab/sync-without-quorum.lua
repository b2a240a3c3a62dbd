-- zab/sync-without-quorum fails invariants: reads rest on a quorum.
-- harrow: --target zab --seed 1
return {
  nodes = 5, time = 5, min_ops = 1, stable = true,
  client = { pinned = true, timeout = 0.2 },
  workload = register { keys = 1, clients = 25, rate = 200, mix = { read = 3, write = 1 } },
  nemesis = function(cluster)
    sleep(1)
    local leader = cluster:await_leader()
    local others = cluster:without(leader)
    local far = { others[2], others[3], others[4] }
    for _ = 1, 8 do
      cluster:start(network.delay { from = far, to = leader, by = 0.15, jitter = 0 })
      sleep(0.3)
    end
    cluster:start(partition.one_way({ leader, others[1] }, far))
    cluster:start(partition.one_way(far, others[1]))
    sleep(1.4)
  end,
}
