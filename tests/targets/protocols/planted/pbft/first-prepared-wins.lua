-- pbft/first-prepared-wins fails invariants: later views keep what is committed.
-- harrow: --target pbft --seed 1
return {
  nodes = 4, min_ops = 1, time = 4,
  workload = register { clients = 4, rate = 10, keys = 1 },
  nemesis = { -- only n1 prepares in view 1, misses view 2, and reports for view 3
    function(cluster)
      cluster:during(network.loss { p = 1, to = { 2, 3, 4 }, message = "prepare" }, 0.75)
    end,
    function(cluster)
      sleep(0.5)
      cluster:during(partition.isolate(1), 1)
      cluster:during(partition.isolate(2), 1.5)
    end,
  },
}
