-- vr/recovery-during-view-change fails invariants: answers match the state.
-- harrow: --target vr:disk=none --seed 6664
return {
  nodes = 3, clients = 1, time = 0.7, settle = 42, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "kill", at = 0.6, nodes = { 1 } },
  },
}
