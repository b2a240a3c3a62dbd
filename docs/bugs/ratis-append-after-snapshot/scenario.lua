-- harrow: --target {here}/../../examples/ratis/ratis.lua --seed 1
-- Appends queue up in a follower whose log is slow. The leader purges the entries after them, and sends its snapshot.
local function large_write() return { f = "write", key = "x", value = ("v"):rep(500) .. random(1000000) } end
return {
  regression = {
    cause = "logs/logged-failure: java lang IllegalStateException Difference between entry index and RaftLog s latest "
      .. "snapshot index is greater than and in between log entries are not present entry term",
    check = "logs", failed = 4, tried = 4, seeds = 7,
  },
  nodes = 3, time = 4, settle = 8, min_ops = 1, disk_faults = true,
  cluster = { processors = 1 },
  workload = generator { clients = 3,
    gen.sequence(gen.limit(25, gen.delay(0.1, large_write)), gen.delay(0.5, gen.repeated { f = "read", key = "x" })) },
  nemesis = function(cluster)
    local leader, follower = cluster:await_leader(), cluster:pick("follower")[1]
    local stall = cluster:start(disk.stall(follower, { by = 1, file = "log_inprogress_*" }))
    sleep(2)
    cluster:upkeep("snapshot", leader)
    sleep(1)
    cluster:stop(stall)
  end,
}
