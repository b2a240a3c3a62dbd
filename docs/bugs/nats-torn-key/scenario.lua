-- One node with encrypted files loses power soon after its first start. Each write that it has not synced is torn.
return {
  nodes = 3, time = 5, settle = 10, min_ops = 1,
  cluster = { writeback = 30 },
  settings = { cipher = "chachapoly" },
  workload = register { keys = 1, clients = 1, rate = 5 },
  nemesis = timeline { { "power", at = 2, lasts = 1, nodes = { 1 }, keep = 0, tear = 1 } },
}
