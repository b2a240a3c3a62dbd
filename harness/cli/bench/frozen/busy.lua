-- For `harrow bench frozen`: many requests over slow links.
-- Never change this file, since its CPU time is compared between releases.
return {
  nodes = 3, time = 3, settle = 60, min_ops = 1, early_stop = true,
  cluster = { processors = 2 },
  workload = register { clients = 12, rate = 100, keys = 20 },
  nemesis = every { fault = network.delay { by = 0.01 }, times = 1, min = 1, max = 1, duration = 1 },
}
