-- harrow: --seed 1
-- RATIS-2345: a leader loses its majority while it retries a snapshot. A hung disk lines up its threads, so that it
-- steps down just as the sender of the snapshot needs the server's lock.
local function write() return { f = "write", key = "x", value = random(1000000) } end
return {
  nodes = 3, time = 5, settle = 8, min_ops = 1, disk_faults = true,
  cluster = { processors = 1 },
  settings = { log_queue = "5", segment_size = "1KB" },
  workload = generator { clients = 7, gen.limit(60, gen.rate(20, write)) },
  nemesis = function(cluster)
    local leader, followers = cluster:await_leader(), cluster:followers()
    cluster:kill(followers[1])
    sleep(1)
    cluster:upkeep("snapshot", leader)
    cluster:start_node(followers[1])
    cluster:await("before rename", followers[1])
    cluster:kill(followers)
    cluster:during(disk.stall(leader, { by = math.huge, file = "log_*" }), 2.5)
  end,
}
