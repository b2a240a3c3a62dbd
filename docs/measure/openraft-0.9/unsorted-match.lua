-- harrow: --seed 1
-- With seven voters, one follower stops at an early entry, a second goes on, and a third returns. The leader counts all
-- three for the last entry.
return {
  nodes = 7, time = 3, min_ops = 1, workload = register { clients = 40, rate = 40, mix = { write = 1 } },
  nemesis = function(cluster)
    local f = cluster:followers()
    for i = 1, 2 do
      sleep(0.4)
      cluster:isolate { f[4], f[5], f[6] }
      local third = cluster:start(partition.isolate(f[3]))
      sleep(0.2)
      cluster:isolate(f[i])
      sleep(0.2)
      cluster:stop(third)
      sleep(0.3)
      cluster:heal()
    end
  end,
}
