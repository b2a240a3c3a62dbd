-- store/sync-error-ignored fails recovers.
-- harrow: --target raft --seed 1
return {
  nodes = 3, time = 3, min_ops = 1, stable = true,
  workload = register { keys = 1, clients = 2, rate = 30 },
  nemesis = function(cluster)
    sleep(1)
    cluster:during(disk.error("follower", { sync = 0.5 }), 0.5)
    sleep(0.5)
    cluster:during(disk.power_loss("all"), 0.2)
  end,
}
