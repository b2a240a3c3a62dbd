-- chain/tail-without-history fails invariants: reads are current.
-- harrow: --target chain --seed 1314
return {
  nodes = 3, clients = 3, time = 1.5, settle = 10, min_ops = 1, stable = true,
  workload = append { keys = 1 },
  operations = {
    { at = 0.6, client = 1, f = "append", key = "k0", value = 1 },
    { at = 0.6, client = 3, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "power", at = 0.6, nodes = { 1, 3 } },
  },
}
