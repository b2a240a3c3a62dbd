-- epaxos/no-op-forgotten fails invariants: no-ops stay dependencies.
-- harrow: --target epaxos --seed 3
return {
  nodes = 3, clients = 2, time = 0.7, settle = 42, min_ops = 1, stable = true,
  cluster = { sync = { 0.002, 0.01 } },
  workload = counter { keys = 1 },
  operations = {
    { at = 0.69, client = 2, f = "add", key = "k0", value = 1 },
  },
  nemesis = timeline {
    { "kill", at = 0.7, nodes = { 2 } },
  },
}
