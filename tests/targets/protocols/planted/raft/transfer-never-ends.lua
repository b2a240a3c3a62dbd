-- raft/transfer-never-ends fails recovers.
-- harrow: --target raft --seed 1
return {
  nodes = 3, time = 3, min_ops = 1, stable = true,
  workload = register { keys = 1, clients = 2, rate = 20 },
  nemesis = function(cluster)
    sleep(1)
    local to = cluster:without(cluster:await_leader())[1]
    cluster:isolate(to)
    cluster:transfer(to)
    sleep(1)
    cluster:heal()
  end,
}
