-- --set consistency=read-committed checks a weaker model; `harrow models` lists them.
return maelstrom.scenario {
  doc = "Maelstrom's transactions that append to lists and read them.",
  workload = maelstrom.txn_list_append(maelstrom.params { keys = 4, txn_length = 4, writes_per_key = 16 }),
  checks = maelstrom.consistency "list-append",
}
