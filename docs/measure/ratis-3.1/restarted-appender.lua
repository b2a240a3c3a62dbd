-- harrow: --seed 1
-- RATIS-2283: the leader cannot read an old segment for a follower, and restarts its appender. No node can join then.
local function large_write() return { f = "write", key = "x", value = ("v"):rep(800) .. random(1000000) } end
return {
  nodes = 3, spares = 1, time = 6, settle = 6, min_ops = 1, disk_faults = true,
  cluster = { processors = 1 },
  settings = { segment_size = "1KB" },
  workload = generator { clients = 3,
    gen.sequence(gen.limit(20, gen.delay(0.03, large_write)), gen.limit(8, gen.delay(0.4, large_write))) },
  nemesis = function(cluster)
    local leader, follower = cluster:await_leader(), cluster:pick("follower")[1]
    cluster:kill(follower)
    sleep(1.5)
    local errors = cluster:start(disk.read_error(leader, { read = 1, file = "log_*" }))
    cluster:start_node(follower)
    sleep(2)
    cluster:stop(errors)
    sleep(0.5)
    cluster:add { learner = true }
  end,
}
