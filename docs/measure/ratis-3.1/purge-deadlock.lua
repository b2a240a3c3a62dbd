-- harrow: --seed 1
-- RATIS-2240: the leader purges its log while writers wait for room in the short queue of a slow disk.
local function large_write() return { f = "write", key = "x", value = ("v"):rep(1500) .. random(1000000) } end
return {
  nodes = 1, time = 5, settle = 8, min_ops = 1, disk_faults = true,
  cluster = { processors = 1 },
  settings = { log_queue = "4", snapshots = "5" },
  workload = generator { clients = 12, gen.limit(200, large_write) },
  nemesis = function(cluster) cluster:during(disk.stall(1, { by = 0.02, file = "log_*" }), 5) end,
}
