-- For `harrow bench frozen`: a cluster that mostly waits, so timers and polls make the cost.
-- Never change this file, since its CPU time is compared between releases.
return {
  nodes = 3, time = 12, settle = 60, min_ops = 1, early_stop = true,
  cluster = { processors = 4 },
  workload = register { clients = 3, rate = 3, keys = 2 },
  nemesis = every { fault = partition.one(3), after = 2, times = 1, min = 1, max = 1, duration = 3 },
}
