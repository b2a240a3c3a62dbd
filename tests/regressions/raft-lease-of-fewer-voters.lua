-- The voters go from 4 to 3 and back, while n3 and n4 are far and all disks are slow.
-- harrow: --target raft --seed 1
return {
  nodes = 4, time = 60, min_ops = 1,
  cluster = { reads = "lease", leader = 1, heartbeat = 0.02, sync = { 0.02, 0.06 } },
  workload = register { keys = 1, clients = 4, rate = 40 },
  nemesis = function(cluster)
    sleep(2)
    cluster:start(network.delay { from = { 3, 4 }, to = 1, by = 0.08, jitter = 0.02 })
    cluster:start(network.loss { from = { 3, 4 }, to = 1, p = 0.4 })
    while true do
      cluster:change { learners = { 4 } }
      cluster:promote(4)
      sleep(uniform(0, 0.05))
    end
  end,
}
