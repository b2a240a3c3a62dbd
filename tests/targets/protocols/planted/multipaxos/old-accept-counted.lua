-- multipaxos/old-accept-counted fails invariants: matched means held.
-- harrow: --target multipaxos --seed 7403
return {
  nodes = 4, clients = 1, time = 6.7, settle = 36, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15, sync = { 0.002, 0.01 } },
  workload = register { keys = 1 },
  operations = {
    { at = 6.45, client = 1, f = "cas", key = "k0", value = { 1, 2 } },
  },
  nemesis = timeline {
    { "link", at = 5.4, late = 0.5, late_by = 0.41, from = { 2 }, to = { 1, 3, 4 } },
    { "link", at = 6.4, cut = true, between = { { 2 }, { 3, 4 } } },
  },
}
