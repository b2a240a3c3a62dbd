-- raft/read-by-earlier-round fails invariants: reads rest on a quorum.
-- harrow: --target raft --seed 3619
return {
  nodes = 3, clients = 1, time = 1.2, settle = 42, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "link", at = 0.7, lasts = 0.1, delay = 0.2, from = { 1, 3 }, to = { 2 } },
    { "link", at = 0.8, delay = 0.4, from = { 1, 3 }, to = { 2 } },
    { "link", at = 0.9, cut = true, from = { 2 }, to = { 1, 3 } },
  },
}
