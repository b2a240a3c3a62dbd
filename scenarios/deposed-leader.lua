-- The leader is cut off twice, so that the second time it is a node that did not start the cluster. Then all is well
-- for a long time. Clients stay with their nodes, so a node that still takes itself for the leader is asked.
return {
  doc = "Two leaders in a row are cut off and return; neither may go on answering from its old state.",
  nodes = 3,
  time = 30,
  min_ops = 100,
  client = { pinned = true, timeout = 0.5 },
  workload = register { keys = 1, clients = 6, rate = 20 },
  nemesis = every { min = 2, max = 3, duration = 5, times = 2, fault = partition.isolate("leader") },
  checks = { linearizable() },
}
