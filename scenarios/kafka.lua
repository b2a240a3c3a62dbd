-- Clients send messages, poll them and commit offsets. In the end, each polls all logs from their beginnings.
return maelstrom.scenario {
  doc = "Node programs keep logs, in which no message is lost, repeated or skipped.",
  needs = "maelstrom",
  workload = maelstrom.kafka(maelstrom.params { keys = 4, writes_per_key = 16, converge = 10 }),
  checks = { check "log" },
}
