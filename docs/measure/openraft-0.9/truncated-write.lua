-- harrow: --seed 1
-- A write reaches one follower. The next leader reaches only the old one, which truncates the write and refuses it.
-- That follower then becomes the third leader, and commits the write.
local function write() return { f = "write", key = "x", value = random(1000000) } end
return {
  nodes = 5, time = 12, min_ops = 0, client = { pinned = true, timeout = 4.5 },
  workload = generator { clients = 5, gen.sleep(0.2), gen.each_client(gen.once(write)),
    final = { f = "read", key = "x" } },
  nemesis = function(cluster)
    local first, third = cluster:await_leader(), cluster:pick("follower")[1]
    local rest = cluster:without { first, third }
    local apart = cluster:start(partition.isolate { first, third })
    -- Votes survive this delay, but entries time out.
    local slow = cluster:start(network.delay { from = rest, to = rest, by = 0.04, jitter = 0 })
    sleep(0.5)
    cluster:kill(third)
    local second
    repeat
      sleep(0.05)
      second = cluster:leader()
    until second and second ~= first
    cluster:isolate { first, second }
    cluster:stop(apart)
    cluster:stop(slow)
    cluster:start_node()
  end,
}
