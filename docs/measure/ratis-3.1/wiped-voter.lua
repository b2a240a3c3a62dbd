-- harrow: --seed 1
-- RATIS-1995: one follower misses writes, and the other loses its disk. They elect a leader without the old one.
return {
  nodes = 3, time = 3.5, settle = 2, min_ops = 1, early_stop = true, disk_faults = true,
  cluster = { processors = 1 },
  workload = register { keys = 1, clients = 3, rate = 10 },
  nemesis = function(cluster)
    sleep(0.3)
    local leader, followers = cluster:await_leader(), cluster:followers()
    cluster:kill(followers[1])
    sleep(1)
    cluster:isolate(leader)
    cluster:during(disk.wipe(followers[2]), 0.1)
    cluster:start_node(followers[1])
    sleep(2)
  end,
}
