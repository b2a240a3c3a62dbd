-- The run from which `./jvm archive` makes its cache. One node leads, and then follows. A JVM saves what it has loaded
-- only if it exits in order, so that node gets SIGTERM.
return {
  nodes = 3, time = 6, min_ops = 1, extra_reads = false,
  settings = { snapshots = 5 },
  workload = register { clients = 3, rate = 10 },
  nemesis = function(cluster)
    sleep(1.5)
    local node = cluster:await_leader()
    cluster:during(partition.isolate(node), 1.5)
    sleep(1.5)
    cluster:terminate(node)
  end,
}
