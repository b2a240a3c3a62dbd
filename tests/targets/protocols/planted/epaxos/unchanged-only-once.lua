-- epaxos/unchanged-only-once fails invariants: answers match the records.
-- harrow: --target epaxos --seed 9421
return {
  nodes = 3, clients = 3, time = 0.9, settle = 42, min_ops = 1, stable = true,
  cluster = { clock_drift_ppm = 200000 },
  network = { latency = 0.015, jitter = 0.0002 },
  workload = counter { keys = 1 },
  operations = {
    { at = 0.7, client = 3, f = "add", key = "k0", value = 1 },
  },
  nemesis = timeline {
    { "link", at = 0.6, late = 1, late_by = 0.3, message = "prepare", nth = 1, from = { 2 }, to = { 3 } },
    { "link", at = 0.6, late = 1, late_by = 0.3, message = "prepare", nth = 1, from = { 1 }, to = { 3 } },
    { "kill", at = 0.8, lasts = 0.01, nodes = { 3 } },
  },
}
