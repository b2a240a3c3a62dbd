-- raft/stale-configuration-kept fails invariants: configuration follows the log.
-- harrow: --target raft --seed 1103
return {
  nodes = 4, spares = 2, clients = 1, time = 2.1, settle = 10, min_ops = 1, stable = true,
  cluster = { snapshot_entries = 20 },
  workload = register { keys = 1 },
  operations = {
    { at = 1.1, client = 1, f = "cas", key = "k0", value = { 1, 2 } },
  },
  nemesis = timeline {
    { "members", at = 0.5, remove = { 1 } },
    { "members", at = 0.6, add = { 5 } },
    { "members", at = 0.6, remove = { 2 } },
    { "members", at = 0.8, add = { 1, 2 } },
    { "members", at = 0.9, add = { 6 } },
    { "members", at = 1, remove = { 4 } },
    { "link", at = 1, when = "a leader committed a configuration", on = 3, cut = true, between = { { 1, 2, 4, 5, 6 },
      { 3 } } },
    { "link", at = 1, when = "a leader entered a joint configuration", on = 2, cut = true, between = { { 1, 3, 4, 5,
      6 }, { 2 } } },
    { "members", at = 1.5, add = { 4 }, remove = { 1 } },
  },
}
