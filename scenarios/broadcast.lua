-- Reads may be stale. After the time to converge, a last read on every node must return all messages.
return maelstrom.scenario {
  doc = "Node programs spread messages until every node has them all.",
  needs = "maelstrom",
  cluster = { topology = "grid" },
  workload = maelstrom.broadcast(maelstrom.params { converge = 10 }),
  checks = { check "broadcast", maelstrom.stable_latency() },
}
