-- pbft/restart-loses-prepared fails invariants: reports are complete.
-- harrow: --target pbft --seed 7022
return {
  nodes = 4, twins = 1, clients = 4, time = 1.5, settle = 42, min_ops = 1, stable = true,
  cluster = { clock_drift_ppm = 200000 },
  workload = append { keys = 1 },
  operations = {
    { at = 0.6, client = 4, f = "append", key = "k0", value = 1 },
    { at = 0.6, client = 3, f = "append", key = "k0", value = 2 },
  },
  nemesis = timeline {
    { "disk", at = 0.6, stall = 0.06, nodes = { 1 } },
    { "kill", at = 0.7, nodes = { 2 } },
    { "twin", at = 0.96, both = { 1, 3, 4 }, ignores = { 3 }, nodes = { 1 } },
  },
}
