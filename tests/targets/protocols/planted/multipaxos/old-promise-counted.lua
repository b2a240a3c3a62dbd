-- multipaxos/old-promise-counted fails invariants: later ballots carry what is chosen.
-- harrow: --target multipaxos --seed 5306
return {
  nodes = 7, clients = 6, time = 5.2, settle = 50, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.5, heartbeat = 0.167 },
  workload = register { keys = 1 },
  operations = {
    { at = 2.4, client = 6, f = "cas", key = "k0", value = { 1, 2 } },
    { at = 2.4, client = 3, f = "write", key = "k0", value = 3 },
  },
  nemesis = timeline {
    { "link", at = 2.4, lasts = 2.34, delay = 0.5 },
    { "link", at = 2.4, lasts = 1.8, cut = true, between = { { 1, 2, 3, 4, 6, 7 }, { 5 } } },
  },
}
