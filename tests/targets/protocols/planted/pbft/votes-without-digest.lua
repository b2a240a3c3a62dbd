-- pbft/votes-without-digest fails invariants: prepared certificate.
-- harrow: --target pbft --seed 3
return {
  nodes = 4, twins = 1, clients = 3, time = 0.8, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 0.7, client = 2, f = "write", key = "k0", value = 1 },
    { at = 0.7, client = 3, f = "write", key = "k0", value = 2 },
  },
  nemesis = timeline {
    { "twin", at = 0, both = { 1, 4 }, clients = 0.5, nodes = { 1 } },
  },
}
