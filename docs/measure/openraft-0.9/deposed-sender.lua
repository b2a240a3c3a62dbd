-- harrow: --seed 1
-- A deposed leader sends its successor's entries after an entry of its own, to a follower that has just returned. The
-- successor restarts, searches for that follower's position, and takes the whole log for its own.
return {
  nodes = 5, time = 7, min_ops = 1, settle = 8, client = { timeout = 0.1 },
  workload = register { rate = 50, mix = { write = 1 } },
  nemesis = function(cluster)
    local old, follower = cluster:await_leader(), cluster:pick("follower")[1]
    local rest = cluster:without { old, follower }
    local deposed, apart = cluster:start(partition.link(old, rest)), cluster:start(partition.link(follower, rest))
    sleep(0.3)
    cluster:kill(follower)
    sleep(4)
    cluster:stop(deposed)
    cluster:start_node()
    sleep(0.6)
    cluster:kill("leader")
    cluster:stop(apart)
    cluster:start_node()
  end,
}
