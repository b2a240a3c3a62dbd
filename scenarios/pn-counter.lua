-- Like g-counter, but some adds are negative.
return maelstrom.scenario {
  doc = "Node programs keep a counter that grows and shrinks, and agree on it in the end.",
  needs = "maelstrom",
  workload = maelstrom.pn_counter(maelstrom.params { converge = 10 }),
  checks = { check "pn-counter" },
}
