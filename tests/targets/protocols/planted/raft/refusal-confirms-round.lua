-- raft/refusal-confirms-round fails invariants: reads rest on a quorum.
-- harrow: --target raft --seed 5412
return {
  nodes = 3, clients = 1, time = 11.2, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 11, client = 1, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.6, delay = 6, from = { 1 }, to = { 2 } },
    { "link", at = 0.6, delay = 2.2, from = { 2 }, to = { 1 } },
    { "transfer", at = 8.4, to = 3 },
    { "transfer", at = 8.5, to = 1 },
    { "link", at = 11, cut = true, from = { 3 }, to = { 1 } },
  },
}
