-- vr/state-transfer-truncates fails invariants: committed entries stay.
-- harrow: --target vr --seed 6646
return {
  nodes = 3, clients = 1, time = 0.8, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "kill", at = 0.6, nodes = { 1 } },
  },
}
