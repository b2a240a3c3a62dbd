-- Reads may be stale. After the time to converge, a last read on every node must return the sum of the adds.
return maelstrom.scenario {
  doc = "Node programs keep a counter that only grows, and agree on it in the end.",
  needs = "maelstrom",
  workload = maelstrom.g_counter(maelstrom.params { converge = 10 }),
  checks = { check "g-counter" },
}
