-- Ids may be any JSON values. With --set faults=kill, they must also differ from those before a restart.
return maelstrom.scenario {
  doc = "Node programs generate ids, and no two are the same.",
  needs = "maelstrom",
  workload = maelstrom.unique_ids(maelstrom.params()),
  checks = { check "unique-ids" },
}
