-- Reads may be stale. After the time to converge, a last read on every node must return all elements.
return maelstrom.scenario {
  doc = "Node programs keep a set that only grows, and agree on it in the end.",
  needs = "maelstrom",
  workload = maelstrom.g_set(maelstrom.params { converge = 10 }),
  checks = { check "g-set", maelstrom.stable_latency() },
}
