-- Other targets can run it, too, so `harrow compare` can set a node program against the bundled Raft.
local o = maelstrom.params { clients = 2 * param("nodes", 5), keys = 4 }

return maelstrom.scenario {
  doc = "Maelstrom's reads, writes and compare-and-sets, which must be linearizable.",
  workload = register { clients = o.clients, rate = o.rate, keys = o.keys },
  checks = { linearizable() },
}
