-- harrow: --target {here}/../../examples/ratis/ratis.lua --seed 1
-- A sync of the leader's log fails, and it restarts. The next term begins a new segment. Then the node loses power.
return {
  regression = {
    cause = "recovers/failed-restart: SegmentedRaftLogCache.java in validateAdding: IllegalStateException",
    check = "recovers", failed = 4, tried = 7, seeds = 7,
  },
  nodes = 3, time = 7, settle = 8, min_ops = 1, disk_faults = true,
  cluster = { processors = 1 },
  settings = { snapshots = "1000" },
  workload = register { keys = 1, clients = 3, rate = 10 },
  nemesis = function(cluster)
    local leader = cluster:await_leader()
    sleep(0.3)
    cluster:during(disk.error(leader, { sync = 1, file = "log_inprogress_*" }), 0.6)
    sleep(6)
    cluster:power_loss(leader, { keep = 0 })
  end,
}
