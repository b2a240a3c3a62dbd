-- harrow: --seed 1
-- A membership change stops the leader until its call to a silent follower times out, which takes a heartbeat interval.
return {
  nodes = 3, spares = 1, time = 3, min_ops = 1, cluster = { election_timeout = 5 },
  workload = register { clients = 40, rate = 40, mix = { write = 1 } },
  nemesis = function(cluster)
    sleep(1)
    cluster:isolate("follower")
    sleep(0.1)
    cluster:add { learner = true, force = true }
  end,
  checks = { latency { operation = "write", max = 0.1, from = 1 } },
}
