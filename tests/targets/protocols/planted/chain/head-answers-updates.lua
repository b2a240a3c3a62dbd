-- chain/head-answers-updates fails invariants: the tail commits.
-- harrow: --target chain --seed 1
return {
  nodes = 3, clients = 1, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = {},
}
