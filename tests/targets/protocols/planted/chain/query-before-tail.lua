-- chain/query-before-tail fails invariants: reads are current.
-- harrow: --target chain --seed 6327
return {
  nodes = 5, clients = 1, time = 0.5, settle = 10, min_ops = 1, stable = true,
  cluster = { reads = "lease" },
  workload = register { keys = 1 },
  operations = {
    { at = 0.4, client = 1, f = "write", key = "k0", value = 1 },
    { at = 0.4, client = 1, f = "read", key = "k0" },
  },
  nemesis = {},
}
