-- vr/view-change-while-recovering fails invariants: recovering replicas are silent.
-- harrow: --target vr:disk=none --seed 3
return {
  nodes = 3, time = 5, min_ops = 1, stable = true,
  workload = register { keys = 1, clients = 3, rate = 30 },
  nemesis = function(cluster)
    sleep(1)
    local leader = cluster:await_leader()
    local others = shuffle(cluster:without(leader))
    cluster:during(partition.one(others[1]), 1)
    cluster:isolate(leader)
    sleep(0.001)
    cluster:await("a view change began", others[1])
    cluster:during(process.kill(others[2]), 0.01)
    sleep(1.5)
  end,
}
