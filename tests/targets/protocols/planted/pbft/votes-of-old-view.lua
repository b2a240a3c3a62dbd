-- pbft/votes-of-old-view fails invariants: prepared certificate.
-- harrow: --target pbft --seed 1
return {
  nodes = 4, min_ops = 1, time = 3,
  workload = register { clients = 4, rate = 10, keys = 1 },
  nemesis = function(cluster)
    sleep(0.5)
    cluster:during(partition.isolate(1), 1.5)
  end,
}
