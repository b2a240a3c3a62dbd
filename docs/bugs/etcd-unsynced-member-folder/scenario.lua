-- All members lose power soon after their first start. A name is durable only after a sync of its folder.
return {
  nodes = 3, time = 6, settle = 10, min_ops = 1,
  cluster = { writeback = 30, folder_sync = true },
  workload = append { keys = 1, clients = 1, rate = 5 },
  nemesis = timeline { { "power", at = 2, lasts = 1, nodes = { 1, 2, 3 }, keep = 0 } },
}
