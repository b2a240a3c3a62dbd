-- harrow: --seed 1
-- The leader reaches only one follower, and keeps renewing its lease. Another node is down, so the remaining majority
-- needs that follower's vote.
return {
  nodes = 5, time = 8, min_ops = 1, workload = register { rate = 10 },
  nemesis = function(cluster)
    local f = cluster:followers()
    cluster:kill(f[1])
    sleep(1)
    cluster:start(partition.link("leader", { f[2], f[3] }))
  end,
  checks = { majority_serves { within = 5 } },
}
