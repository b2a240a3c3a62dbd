-- store/data-folder-not-synced fails linearizable.
-- harrow: --seed 1
return {
  nodes = 1, clients = 1, time = 1.2, min_ops = 1,
  cluster = { folder_sync = true },
  workload = register { keys = 1 },
  operations = {
    { at = 0.7, client = 1, f = "write", key = "k0", value = 1 },
  },
  nemesis = timeline {
    { "power", at = 1, lasts = 0.1, nodes = { 1 } },
  },
}
