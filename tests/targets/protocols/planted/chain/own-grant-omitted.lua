-- chain/own-grant-omitted fails invariants: heads wait for leases.
-- harrow: --target chain --seed 7543
return {
  nodes = 3, clients = 1, time = 0.5, settle = 36, min_ops = 1, stable = true,
  cluster = { reads = "lease", election_timeout = 0.15, clock_drift_ppm = 200000 },
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "link", at = 0.3, late = 0.5, late_by = 1.3, between = { { 1, 2 }, { 3 } } },
  },
}
