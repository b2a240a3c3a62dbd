-- The leader is killed, so the others begin a new epoch. Then n1 loses power. A name is durable only after a sync of
-- its folder.
return {
  nodes = 3, time = 9, settle = 4, min_ops = 1,
  cluster = { writeback = 3, folder_sync = true },
  workload = register { keys = 1, clients = 3, rate = 10 },
  nemesis = {
    every { fault = process.kill("leader"), after = 4, before = 5, min = 0.1, max = 0.1, duration = 1 },
    every { fault = disk.power_loss(1, { keep = 0 }), after = 6.5, before = 7, min = 0.1, max = 0.1, duration = 1 },
  },
}
