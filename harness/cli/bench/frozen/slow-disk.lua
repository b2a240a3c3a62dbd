-- For `harrow bench frozen`: the disks are behind FUSE, and one of them is slow.
-- Never change this file, since its CPU time is compared between releases.
return {
  nodes = 3, time = 4, settle = 60, min_ops = 1, early_stop = true,
  cluster = { processors = 1 },
  workload = register { clients = 5, rate = 30, keys = 5 },
  nemesis = every { fault = disk.stall(3, { by = 0.05 }), times = 1, min = 1, max = 1, duration = 2 },
}
