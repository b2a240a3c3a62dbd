-- raft/vote-without-log-check fails invariants: election restriction.
-- harrow: --target raft --seed 5871
return {
  nodes = 3, clients = 1, time = 1.1, settle = 10, min_ops = 1, stable = true,
  cluster = { sync = { 0.01, 0.04 } },
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "link", at = 0.6, cut = true, between = { { 1, 2 }, { 3 } } },
    { "link", at = 0.8, cut = true, between = { { 1 }, { 2, 3 } } },
  },
}
