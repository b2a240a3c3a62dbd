-- harrow: --seed 1
-- An isolated leader holds writes until a snapshot replaces their entries. It never answers them.
return {
  nodes = 3, time = 7, settle = 8, min_ops = 1, client = { timeout = 0.3 },
  workload = register { rate = 30, mix = { write = 1 } },
  nemesis = function(cluster)
    sleep(0.5)
    local leader = cluster:await_leader()
    cluster:isolate(leader)
    sleep(0.3)
    cluster:start(network.loss { to = leader, clients = "only", p = 1 }) -- its log must end before the snapshot
    sleep(3.2)
    cluster:upkeep("snapshot", "leader")
    cluster:heal()
  end,
}
