-- A write of n1 reaches only n4, which misses that it becomes a no-op. n2 then commits a write on the fast path, and
-- fails together with n1. The others recover n2's write, for which n4 reports the old one as a conflict.
return {
  nodes = 5, time = 7, min_ops = 1, client = { pinned = true, timeout = 0.2 },
  workload = register { keys = 2, clients = 5 },
  operations = {
    { at = 0.5, client = 1, f = "write", key = "k1", value = 1 },
    { at = 1.1, client = 1, f = "write", key = "k0", value = 1 },
    { at = 1.9, client = 2, f = "write", key = "k1", value = 2 },
    { at = 2.1, client = 2, f = "write", key = "k0", value = 2 },
    { at = 6, client = 3, f = "read", key = "k0" },
  },
  nemesis = function(cluster)
    sleep(1)
    cluster:start(network.loss { p = 1, to = 4, message = "commit" })
    cluster:during(partition.one_way(1, { 2, 3, 5 }), 0.12)
    local cut = cluster:start(partition.isolate { 4, 5 })
    cluster:during(process.kill(1), 0.4)
    sleep(2.05 - now())
    cluster:during(network.loss { p = 1, to = 3, message = "commit" }, 0.1)
    cluster:start(process.kill { 1, 2 })
    cluster:stop(cut)
    sleep(4.5)
  end,
}
