-- harrow: --seed 1
-- The leader postpones a manual purge while it waits to retry a follower. A second snapshot schedules a smaller purge.
return {
  nodes = 3, time = 3, min_ops = 1, settings = { snapshots = 50 },
  workload = register { rate = 50, mix = { write = 1 } },
  nemesis = function(cluster)
    sleep(1.5)
    cluster:kill("follower")
    for _ = 1, 2 do
      sleep(0.15)
      cluster:upkeep("snapshot", "leader")
    end
  end,
}
