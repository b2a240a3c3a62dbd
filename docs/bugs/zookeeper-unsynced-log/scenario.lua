-- The servers begin a new log every few transactions. Then all lose power. A name is durable only after a sync of its
-- directory, or after 2 s.
return {
  nodes = 3, time = 5, settle = 10, min_ops = 1,
  cluster = { writeback = 2, folder_sync = true },
  settings = { snapCount = "10" },
  workload = append { keys = 1, clients = 1, rate = 5 },
  nemesis = timeline { { "power", at = 3.5, lasts = 0.5, nodes = { 1, 2, 3 }, keep = 0 } },
}
