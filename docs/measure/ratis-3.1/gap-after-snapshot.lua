-- harrow: --seed 1
-- RATIS-2507: a follower crashes once the leader's snapshot is in place, but before it has closed its open segment.
-- It appends the next entry to that segment, and cannot start again.
local function large_write() return { f = "write", key = "x", value = ("v"):rep(1500) .. random(1000000) } end
return {
  nodes = 3, time = 6.5, settle = 6, min_ops = 1,
  cluster = { processors = 1 },
  workload = generator { clients = 3, gen.sequence(gen.sleep(0.6), gen.limit(8, gen.delay(0.03, large_write)),
    gen.delay(0.7, gen.repeated { f = "write", key = "y", value = 1 })) },
  nemesis = function(cluster)
    sleep(0.5)
    local follower = cluster:pick("follower")[1]
    cluster:kill(follower)
    sleep(1)
    cluster:upkeep("snapshot", "leader")
    cluster:start_node(follower)
    cluster:await("after rename 3", follower) -- the checksum, the old snapshots and the new one
    cluster:during(process.kill(follower), 0.1)
    sleep(2)
    cluster:during(process.kill(follower), 0.1)
  end,
}
