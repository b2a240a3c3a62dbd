-- vr/no-crash-vector fails invariants: crash-consistent quorums.
-- harrow: --target vr:disk=none --seed 2272
return {
  nodes = 5, clients = 1, time = 2.7, settle = 10, min_ops = 1, stable = true,
  cluster = { election_timeout = 1, heartbeat = 0.2 },
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "link", at = 1.2, delay = 0.4, from = { 3, 4 }, to = { 2, 5 } },
    { "link", at = 1.2, cut = true, between = { { 1 }, { 2, 3, 4, 5 } } },
    { "kill", at = 2.7, nodes = { 5 } },
  },
}
