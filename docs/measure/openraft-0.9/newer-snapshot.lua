-- harrow: --seed 1
-- The leader takes another snapshot while it waits to retry a follower that was down.
return {
  nodes = 3, time = 3, min_ops = 1, settings = { snapshots = 5 },
  workload = register { rate = 50, mix = { write = 1 } },
  nemesis = function(cluster) cluster:during(process.kill("follower"), 1.7) end,
}
