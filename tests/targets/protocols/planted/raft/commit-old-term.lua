-- raft/commit-old-term fails invariants: commit of the current term.
-- harrow: --target raft --seed 1123
return {
  nodes = 3, clients = 1, time = 1.2, settle = 10, min_ops = 1,
  cluster = { election_timeout = 0.4, message_bytes = 512 },
  workload = append { keys = 1 },
  operations = {
    { at = 0.7, client = 1, f = "append", key = "k0", value = 1 },
    { at = 0.76, client = 1, f = "append", key = "k0", value = 2 },
    { at = 0.76, client = 1, f = "append", key = "k0", value = 3 },
    { at = 0.76, client = 1, f = "append", key = "k0", value = 4 },
    { at = 0.76, client = 1, f = "append", key = "k0", value = 5 },
    { at = 0.77, client = 1, f = "append", key = "k0", value = 6 },
    { at = 0.77, client = 1, f = "append", key = "k0", value = 7 },
    { at = 0.78, client = 1, f = "append", key = "k0", value = 8 },
  },
  nemesis = timeline {
    { "link", at = 0.8, cut = true, between = { { 1, 2 }, { 3 } } },
  },
}
