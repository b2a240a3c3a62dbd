-- raft/commit-past-match fails invariants: state machine safety.
-- harrow: --target raft --seed 3340
return {
  nodes = 3, clients = 60, time = 1.5, settle = 10, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.4 },
  workload = append { keys = 1 },
  operations = {
    { at = 1, client = 9, f = "append", key = "k0", value = 1 },
    { at = 1, client = 13, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 1, cut = true, between = { { 1, 3 }, { 2 } } },
  },
}
