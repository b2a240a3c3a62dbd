-- harrow: --seed 1
-- The leader restarts before an election, and resumes its term. A lagging follower confirms its reads before it can
-- commit again, so it answers them from its snapshot.
return {
  nodes = 3, time = 2, min_ops = 1, network = { latency = 0.01 }, client = { pinned = true, timeout = 0.2 },
  workload = register { rate = 300, clients = 60 },
  nemesis = function(cluster)
    local leader, f = cluster:await_leader(), cluster:followers()
    sleep(0.1)
    cluster:upkeep("snapshot", leader)
    cluster:during(partition.isolate(f[1]), 1.2)
    cluster:isolate(f[2])
    cluster:during(process.kill(leader), 0.1)
  end,
}
