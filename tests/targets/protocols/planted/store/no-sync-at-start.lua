-- store/no-sync-at-start fails invariants: recovery.
-- harrow: --target raft --seed 1
return {
  nodes = 3, time = 3, min_ops = 1, stable = true,
  cluster = { sync = 0.02 },
  workload = register { keys = 1, clients = 1, rate = 5, mix = { write = 1 } },
  nemesis = function(cluster)
    sleep(1)
    local others = cluster:without(cluster:await_leader())
    cluster:isolate(others[2])
    cluster:await("a message waited for an unsynced write", others[1])
    cluster:during(process.kill(others[1]), 0.01)
    sleep(0.07)
    cluster:during(disk.power_loss("all", { keep = 0, tear = 0 }), 0.2)
    cluster:heal()
  end,
}
