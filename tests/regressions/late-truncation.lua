-- A late message of an old leader makes n6 remove an entry that has been committed since. That is correct: the
-- invariant "committed entries stay" once raised a false alarm here.
-- harrow: --target raft --seed 1049
return {
  nodes = 7, clients = 13, time = 2.5, settle = 42, min_ops = 1, stable = true,
  cluster = { heartbeat = 0.06 },
  network = { latency = 0.002, jitter = 0.001 },
  workload = register { keys = 1 },
  operations = {
    { at = 1.071, client = 6, f = "cas", key = "k0", value = { 1, 2 } },
    { at = 1.21, client = 13, f = "cas", key = "k0", value = { 1, 3 } },
  },
  nemesis = timeline {
    { "link", at = 1, delay = 0.2, from = { 1, 2, 3, 4, 5, 7 }, to = { 6 } },
    { "link", at = 1.139, lasts = 0.233, late = 0.5, late_by = 0.487 },
    { "link", at = 1.3, lasts = 0.3, delay = 0.4, from = { 1, 2, 3, 4, 5, 7 }, to = { 6 } },
    { "link", at = 1.57, lasts = 0.25, cut = true, from = { 6 }, to = { 1, 2, 3, 4, 5, 7 } },
    { "link", at = 2.2, lasts = 0.1, late = 0.5, late_by = 0.7 },
    { "link", at = 2.3, delay = 1.1, from = { 1, 2, 3, 4, 5, 7 }, to = { 6 } },
    { "link", at = 2.42, cut = true, from = { 4 }, to = { 1, 2, 3, 5, 6, 7 } },
    { "kill", at = 2.43, nodes = { 4 } },
  },
}
