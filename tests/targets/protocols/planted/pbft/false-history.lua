-- pbft/false-history fails invariants: equal checkpoints.
-- harrow: --target pbft --seed 5687
return {
  nodes = 5, clients = 4, time = 1.1, settle = 36, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15, snapshot_entries = 4 },
  network = { latency = 0.0075, jitter = 0.00375 },
  workload = watch { clients = 4, compact = 0, rate = 30, watchers = 2 },
  operations = {
    { at = 0.7, client = 4, f = "put-all", value = { { "a1", 147 }, { "b1", 147 } } },
    { at = 0.7, client = 1, f = "watch", key = "b", value = 114 },
    { at = 0.7, client = 3, f = "put", key = "b2", value = 148 },
    { at = 0.8, client = 4, f = "remove", key = "b2" },
    { at = 0.8, client = 3, f = "put", key = "a6", value = 150 },
    { at = 0.8, client = 2, f = "watch", key = "b", value = 116 },
    { at = 0.8, client = 4, f = "put", key = "a7", value = 151 },
    { at = 0.85, client = 3, f = "put", key = "b1", value = 152 },
    { at = 0.93, client = 4, f = "put-all", value = { { "a1", 156 }, { "b1", 156 } } },
    { at = 0.93, client = 3, f = "put", key = "a1", value = 157 },
    { at = 0.94, client = 2, f = "watch", key = "b", value = 124 },
    { at = 0.97, client = 4, f = "put", key = "b2", value = 158 },
    { at = 0.98, client = 3, f = "put", key = "b8", value = 159 },
  },
  nemesis = timeline {
    { "link", at = 0.5, lasts = 0.3, cut = true, between = { { 1, 2, 4, 5 }, { 3 } } },
    { "lie", at = 1, how = "changed", field = "payload", nodes = { 1 } },
  },
}
