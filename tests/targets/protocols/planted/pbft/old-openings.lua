-- pbft/old-openings fails invariants: old requests are refused.
-- harrow: --target pbft --seed 162
return {
  nodes = 4, clients = 1, time = 0.6, settle = 42, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 0.5, client = 1, f = "write", key = "k0", value = 1 },
  },
  nemesis = timeline {
    { "lie", at = 0.5, message = "pre-prepare", how = "earlier", field = "payload", nodes = { 1 } },
  },
}
