-- n3 hands over to n1 while a configuration is open, and then learns that it is chosen. Its next ballot is above n1's.
-- harrow: --target multipaxos --seed 1
return {
  nodes = 5, spares = 0, time = 5, min_ops = 1, cluster = { reads = "lease" },
  workload = register { keys = 1, clients = 1, rate = 2 },
  nemesis = function(cluster)
    sleep(1.5)
    cluster:transfer(3)
    sleep(0.5)
    cluster:start(network.delay { from = { 2, 4, 5 }, to = 3, by = 0.1, jitter = 0 })
    cluster:start(network.loss { from = 3, to = { 1, 2, 4, 5 }, message = "prepare", p = 1 })
    spawn(function(c) c:remove(5) end)
    cluster:await("a configuration was proposed", 3)
    cluster:transfer(1)
    cluster:await("a leader handed over", 3)
    cluster:start(partition.one_way(1, 3))
    cluster:await("a leader was elected", 1)
    cluster:during(disk.stall({ 2, 4, 5 }, { by = 0.3 }), 1)
  end,
}
