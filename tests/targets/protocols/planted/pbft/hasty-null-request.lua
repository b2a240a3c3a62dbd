-- pbft/hasty-null-request fails invariants: views follow the reports.
-- harrow: --target pbft --seed 13
return {
  nodes = 4, min_ops = 1, time = 5,
  workload = register { clients = 4, rate = 10, keys = 1 },
  nemesis = function(cluster) cluster:during(network.loss { p = 0.9, message = "prepare" }, 4) end,
}
