-- The leader is cut off from the other nodes, but not from its clients, for long enough to be replaced. If it does not
-- wait for replicas before it acknowledges a write, these writes are lost when it returns as a follower. Stale reads
-- are no failure here.
return {
  doc = "Cut the leader off until it is replaced. No write that it acknowledged may be lost.",
  nodes = 3,
  time = 12,
  settle = 30,
  workload = set { keys = 1, clients = 6, rate = 60, mix = { read = 1, ["set-add"] = 4 } },
  nemesis = function(cluster)
    sleep(2)
    cluster:isolate("leader")
    sleep(8)
    cluster:heal()
  end,
  checks = { check("set-full") },
}
