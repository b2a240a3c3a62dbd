-- harrow: --seed 1
-- RATIS-2177: the leader crashes after the first deletion of a purge of several segments, and cannot start.
local function large_write() return { f = "write", key = "x", value = ("v"):rep(1500) .. random(1000000) } end
return {
  nodes = 1, time = 2, settle = 6, min_ops = 1,
  cluster = { processors = 1 },
  workload = generator { clients = 1, gen.limit(10, gen.delay(0.03, large_write)) },
  nemesis = function(cluster)
    sleep(1)
    spawn(function(other) other:upkeep("snapshot", 1) end)
    cluster:await("after unlink")
    cluster:during(process.kill("there"), 0.1)
  end,
}
