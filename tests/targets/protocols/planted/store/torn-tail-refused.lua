-- store/torn-tail-refused fails recovers.
-- harrow: --target raft --seed 1
return {
  nodes = 3, time = 2, min_ops = 1, stable = true,
  cluster = { sync = 0.02 },
  workload = register { keys = 1, clients = 5, rate = 100 },
  nemesis = every { min = 1, max = 1.2, duration = 0.2, fault = disk.power_loss("all", { keep = 0, tear = 1 }) },
}
