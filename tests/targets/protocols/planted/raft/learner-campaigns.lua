-- raft/learner-campaigns fails invariants: only voters lead.
-- harrow: --target raft --seed 968
return {
  nodes = 3, spares = 2, clients = 1, time = 1.1, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "members", at = 0.5, remove = { 1 } },
    { "members", at = 0.6, add = { 4 } },
    { "members", at = 0.6, remove = { 2 } },
    { "members", at = 0.6, learners = { 5 } },
    { "link", at = 0.8, when = "a leader committed a configuration", on = 3, cut = true, between = { { 1, 2, 4, 5 },
      { 3 } } },
  },
}
