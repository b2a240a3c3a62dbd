-- harrow: --seed 1
-- RATIS-2487: a follower is down from the end of a segment on. The leader purges its log up to exactly there.
local function large_write() return { f = "write", key = "x", value = ("v"):rep(3000) .. random(1000000) } end
return {
  nodes = 3, time = 3, settle = 6, min_ops = 1,
  cluster = { processors = 1 },
  workload = generator { clients = 3, gen.phases(gen.limit(1, large_write), gen.sleep(1), gen.limit(1, large_write)) },
  nemesis = function(cluster)
    sleep(0.7)
    local down = cluster:start(process.kill("follower"))
    sleep(1)
    cluster:upkeep("snapshot", "leader")
    cluster:stop(down)
  end,
}
