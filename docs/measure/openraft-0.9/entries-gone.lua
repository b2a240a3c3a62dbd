-- harrow: --seed 1
-- An isolated leader waits to retry a follower that is down. Meanwhile it is deposed, and a snapshot replaces the
-- entries that it is about to send.
return {
  nodes = 5, time = 6, min_ops = 1, client = { timeout = 0.3 },
  workload = register { rate = 20, mix = { write = 1 } },
  nemesis = function(cluster)
    sleep(0.5)
    local leader, follower = cluster:await_leader(), cluster:pick("follower")[1]
    cluster:kill(follower)
    cluster:isolate { leader, follower }
    sleep(0.3)
    cluster:start(network.loss { to = leader, clients = "only", p = 1 }) -- its log must end before the snapshot
    sleep(3.4)
    cluster:upkeep("snapshot", "leader")
    sleep(0.95) -- until just before TCP retries the connection for the snapshot
    cluster:heal()
  end,
}
