-- harrow: --seed 1
-- An isolated leader appends a membership that never commits, and keeps it when a snapshot replaces its log.
return {
  nodes = 3, spares = 1, time = 6, min_ops = 1, client = { timeout = 0.3 },
  workload = register { start = 2.5, rate = 40, mix = { write = 1 }, clients = 20 },
  nemesis = function(cluster)
    local leader = cluster:await_leader()
    cluster:isolate(leader)
    spawn(function(other) other:add { learner = true, via = leader, force = true, timeout = 0.5 } end)
    sleep(4)
    cluster:upkeep("snapshot", "leader")
    sleep(0.2)
    cluster:heal()
  end,
}
