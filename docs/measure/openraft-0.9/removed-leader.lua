-- harrow: --seed 1
-- One of two voters removes itself, and crashes before the second step of the change reaches the other.
return {
  nodes = 2, time = 2, settle = 8, min_ops = 1, network = { latency = 0.01, jitter = 0 },
  workload = register { rate = 10, mix = { read = 1 } },
  nemesis = function(cluster)
    sleep(0.5)
    local leader = cluster:await_leader()
    spawn(function(other) other:remove(leader, { timeout = 1 }) end)
    sleep(0.09)
    cluster:during(process.kill(leader), 0.1)
  end,
}
