-- multipaxos/first-reply fails invariants: later ballots carry what is chosen.
-- harrow: --target multipaxos --seed 4035
return {
  nodes = 5, clients = 7, time = 2.3, settle = 10, min_ops = 1,
  workload = append { keys = 1 },
  operations = {
    { at = 0.8, client = 7, f = "append", key = "k0", value = 1 },
    { at = 0.8, client = 2, f = "append", key = "k0", value = 2 },
    { at = 0.8, client = 7, f = "append", key = "k0", value = 3 },
  },
  nemesis = timeline {
    { "link", at = 0.8, lasts = 1.1, cut = true, between = { { 1, 5 }, { 2, 3, 4 } } },
    { "link", at = 1.96, cut = true, between = { { 1, 3, 5 }, { 2, 4 } } },
  },
}
