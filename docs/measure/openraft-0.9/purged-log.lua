-- harrow: --seed 1
-- The writes end while a follower is cut off. The leader restarts and purges its whole log before it has found that
-- follower's position. It then sends the follower nothing.
local function write() return { f = "write", key = "x", value = random(1000000) } end
return {
  nodes = 3, time = 2, settle = 8, min_ops = 1,
  workload = generator { gen.limit(10, gen.delay(0.03, write)), gen.sleep(1.5), { f = "read", key = "x" } },
  nemesis = function(cluster)
    local leader = cluster:await_leader()
    sleep(0.1)
    cluster:isolate("follower")
    sleep(0.4)
    cluster:during(process.kill(leader), 0.1)
    sleep(0.3)
    cluster:upkeep("snapshot", leader)
    sleep(0.1)
    cluster:heal()
  end,
}
