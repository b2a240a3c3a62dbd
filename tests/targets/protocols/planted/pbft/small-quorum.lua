-- pbft/small-quorum fails invariants: prepared certificate.
-- harrow: --target pbft --seed 1
return {
  nodes = 5, twins = 1, clients = 1, time = 0.1, settle = 42, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = {},
}
