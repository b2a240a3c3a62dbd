-- For `harrow bench third-party`: three nodes without faults under a steady load. The benchmark sets `rate`.
return {
  doc = "Three nodes, ten clients, no faults.",
  nodes = 3,
  time = 10,
  min_ops = 1,
  workload = register { keys = 8, clients = 10, rate = 10 },
  checks = { linearizable() },
}
