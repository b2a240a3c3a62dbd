-- Shows the stale reads of a system whose nodes answer from their own state. The follower's clients stay with it, and
-- the others write on without an election, so a late machine shows them, too.
return {
  nodes = 5,
  time = 10,
  min_ops = 100,
  client = { pinned = true },
  workload = register { keys = 1, clients = 25, rate = 100, mix = { read = 4, write = 1 } },
  nemesis = function(cluster)
    sleep(1)
    cluster:isolate(cluster:without(cluster:await_leader())[1])
  end,
  checks = { linearizable() },
}
