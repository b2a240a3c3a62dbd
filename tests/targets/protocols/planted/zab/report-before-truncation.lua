-- zab/report-before-truncation fails invariants: the disk ends as reported.
-- harrow: --target zab --seed 1
return {
  nodes = 3, clients = 1, time = 0.7, settle = 42, min_ops = 1, stable = true,
  cluster = { reads = "log" },
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "link", at = 0.6, delay = 2.7, from = { 3 }, to = { 1, 2 } },
  },
}
