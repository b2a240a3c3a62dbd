-- Other targets can run it, too, so `harrow compare` can set a node program against the bundled Raft.
local o = maelstrom.params { clients = 2 * param("nodes", 5), keys = 4 }
local latency = param("latency", 0.0005)

return maelstrom.scenario {
  doc = "Maelstrom's reads, writes and compare-and-sets, which must be linearizable.",
  network = { latency = latency },
  client = { timeout = math.max(1, 10 * latency) },
  workload = register { clients = o.clients, rate = o.rate, keys = o.keys },
  checks = { linearizable() },
}
