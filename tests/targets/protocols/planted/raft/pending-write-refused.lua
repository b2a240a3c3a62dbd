-- raft/pending-write-refused fails linearizable.
-- harrow: --target raft --seed 2
return {
  nodes = 3, time = 5, min_ops = 1, stable = true,
  client = { timeout = 1, pinned = true },
  workload = register { keys = 1, clients = 6, rate = 60 },
  nemesis = function(cluster)
    sleep(1)
    local leader = cluster:await_leader()
    cluster:during(partition.one_way(cluster:without(leader), leader), 2)
  end,
  checks = { linearizable() },
}
