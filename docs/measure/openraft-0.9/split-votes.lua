-- harrow: --seed 2
-- The leader dies, and both followers wake from a pause together. With this seed, they have drawn similar election
-- timeouts, so they split every vote.
return {
  nodes = 3, time = 9, min_ops = 1, workload = register { rate = 5, mix = { read = 1 } },
  nemesis = function(cluster)
    sleep(0.5)
    local followers = cluster:followers()
    cluster:kill("leader")
    cluster:during(process.pause(followers), 2.1)
  end,
  checks = { new_leader {} },
}
