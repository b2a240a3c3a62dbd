-- For `harrow bench frozen`: one node starts again and again.
-- Never change this file, since its CPU time is compared between releases.
return {
  nodes = 3, time = 6, settle = 60, min_ops = 1, early_stop = true,
  cluster = { processors = 1 },
  workload = register { clients = 5, rate = 15, keys = 5 },
  nemesis = every { fault = process.kill(3), times = 3, min = 1, max = 1, duration = 0.5 },
}
