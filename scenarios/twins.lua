-- The leader gets a twin: a second copy with its identity and disk. Half of the other nodes and half of the clients
-- reach only the twin. In Raft, each copy then has a majority, so this run is invalid. PBFT tolerates one twin among
-- four nodes; --set twins=2 breaks it, too. See docs/guides/byzantine.md.
local twins = param("twins", 1)

return {
  doc = "The leader runs twice, which only a protocol for Byzantine faults tolerates.",
  needs = "byzantine",
  nodes = target_facts().byzantine and 4 or 3, twins = twins, time = 16, min_ops = 100,
  workload = register { clients = 8, rate = 50, keys = 3 },
  nemesis = function(cluster)
    sleep(2)
    local nodes = cluster:pick("leader")
    table.move(shuffle(cluster:without(nodes)), 1, twins - 1, 2, nodes)
    cluster:during(process.twin(nodes), 12)
  end,
}
