-- raft/truncate-always fails invariants: assertion.
-- harrow: --target raft --seed 3424
return {
  nodes = 3, clients = 1, time = 1.2, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "link", at = 0.8, lasts = 0.3, cut = true, between = { { 1, 2 }, { 3 } } },
    { "link", at = 1.1, duplicate = 1, message = "append?", nth = 1, from = { 2 }, to = { 3 } },
  },
}
