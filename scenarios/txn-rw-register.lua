-- --set consistency=read-committed checks a weaker model; `harrow models` lists them.
return maelstrom.scenario {
  doc = "Maelstrom's transactions that write and read registers.",
  workload = maelstrom.txn_rw_register(maelstrom.params { keys = 4, txn_length = 4, writes_per_key = 16 }),
  checks = maelstrom.consistency "rw-register",
}
