-- pbft/votes-without-digest fails invariants: prepared certificate.
-- harrow: --target pbft --seed 2
return {
  nodes = 4, min_ops = 1, time = 2, twins = 1,
  workload = register { clients = 4, rate = 10, keys = 1 },
  nemesis = function(cluster) cluster:during(process.twin(1, { both = "all" }), 1.5) end,
}
