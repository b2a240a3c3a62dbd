-- Delays and resets around the leader, and partitions in which one node reaches both sides. A hunt generated this.
return {
  nodes = 3, time = 4, settle = 34, min_ops = 1, early_stop = true,
  cluster = { processors = 1 },
  settings = {
    ["snapshots"] = "50",
  },
  client = { timeout = 2, pinned = true },
  network = { latency = 0.0005, jitter = 0.00025 },
  workload = append { clients = 5, rate = 10, keys = 1 },
  nemesis = {
    every { on = "leader", fault = staggered({ 0.1, 0.5 }, network.delay { nodes = "there", by = { 0.05, 0.3 } },
        network.reset { nodes = "there", clients = true }),
      before = 3.5, min = 0, max = 0.75, duration = { 0.25, 1.5 } },
    every { fault = partition.bridge(),
      before = 3.5, min = 0, max = 0.75, duration = { 0.25, 1.5 } },
  },
}
