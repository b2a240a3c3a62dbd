-- harrow: --seed 1
-- RATIS-2378: a learner restarts, and is promoted. The leader then restarts, and needs that node's vote.
return {
  nodes = 1, spares = 1, time = 6, settle = 8, min_ops = 1,
  cluster = { processors = 1 },
  workload = register { keys = 1, clients = 1, rate = 3 },
  nemesis = function(cluster)
    local _, learner = cluster:add { learner = true }
    sleep(0.5)
    cluster:during(process.kill(learner), 0.1)
    sleep(1.5)
    cluster:promote(learner)
    cluster:during(process.kill(1), 0.1)
  end,
}
