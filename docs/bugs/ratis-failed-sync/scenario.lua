-- harrow: --target {here}/../../examples/ratis/ratis.lua --seed 1
-- A sync of the leader's log fails, and it restarts. The next term begins a new segment. Then the node loses power.
-- An entry is larger than a page, because ext4 writes the last page again when Ratis truncates the segment.
local function large_write() return { f = "write", key = "x", value = ("v"):rep(6000) .. random(1000000) } end
return {
  regression = {
    cause = "recovers/failed-restart: SegmentedRaftLogCache.java in validateAdding: IllegalStateException",
    check = "recovers", failed = 1, tried = 1, seeds = 12,
  },
  nodes = 3, time = 7, settle = 8, min_ops = 1, disk_faults = true,
  cluster = { processors = 1 },
  settings = { snapshots = "1000" },
  workload = generator { clients = 3,
    gen.sequence(gen.limit(8, gen.delay(0.1, large_write)), gen.delay(0.5, gen.repeated { f = "read", key = "x" })) },
  nemesis = function(cluster)
    local leader = cluster:await_leader()
    sleep(0.3)
    cluster:during(disk.error(leader, { sync = 1, file = "log_inprogress_*" }), 0.6)
    sleep(6)
    cluster:power_loss(leader, { keep = 0 })
  end,
}
