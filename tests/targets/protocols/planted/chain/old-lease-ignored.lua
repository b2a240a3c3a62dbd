-- chain/old-lease-ignored fails invariants: heads wait for leases.
-- harrow: --target chain --seed 3
return {
  nodes = 3, time = 3, min_ops = 1, stable = true,
  client = { pinned = true }, cluster = { reads = "lease" },
  workload = register { keys = 1, clients = 12, rate = 300 },
  nemesis = function(cluster)
    sleep(1)
    local head = cluster:await_leader()
    local others = shuffle(cluster:without(head))
    cluster:start(network.delay { from = others[1], to = others[2], by = 0.1, jitter = 0 })
    cluster:start(partition.one_way(others[2], head))
    cluster:start(partition.one_way(head, others[2]))
    sleep(1.5)
  end,
}
