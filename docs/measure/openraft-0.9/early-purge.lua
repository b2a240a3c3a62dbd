-- harrow: --seed 1
-- A follower crashes after it has purged its log for a received snapshot, and before that snapshot is on disk.
return {
  nodes = 3, time = 4, min_ops = 1, settle = 8, settings = { snapshots = 5 }, disk_faults = true,
  workload = register { rate = 30, mix = { write = 1 } },
  nemesis = function(cluster)
    sleep(0.5)
    local follower = cluster:pick("follower")[1]
    cluster:isolate(follower)
    sleep(1)
    local stall = cluster:start(disk.stall(follower, { by = math.huge, file = "snapshot*" }))
    cluster:heal()
    sleep(0.5)
    cluster:kill(follower)
    cluster:stop(stall)
    cluster:start_node()
  end,
}
