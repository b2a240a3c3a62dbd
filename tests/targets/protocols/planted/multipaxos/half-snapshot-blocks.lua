-- multipaxos/half-snapshot-blocks fails recovers.
-- harrow: --target multipaxos --seed 1
return {
  nodes = 3, time = 8, min_ops = 1, stable = true,
  cluster = { snapshot_entries = 20, message_bytes = 512 },
  workload = register { keys = 40, clients = 5, rate = 60 },
  nemesis = function(cluster)
    sleep(1)
    local node = cluster:without(cluster:await_leader())[1]
    cluster:during(partition.one(node), 2)
    cluster:await("part of a snapshot had arrived", node)
    cluster:during(partition.one(node), 4)
  end,
}
