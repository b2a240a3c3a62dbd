-- epaxos/conflicts-not-reported fails invariants: conflicts are reported.
-- harrow: --target epaxos --seed 7780
return {
  nodes = 5, clients = 2, time = 2.1, settle = 36, min_ops = 1, stable = true,
  client = { timeout = 3, try_timeout = 0.6 },
  workload = log { clients = 8, rate = 30 },
  operations = {
    { at = 0.8, client = 2, f = "send", value = { { "send", "log1", 121 } } },
  },
  nemesis = timeline {
    { "link", at = 0.6, cut = true, between = { { 1, 4, 5 }, { 2, 3 } } },
  },
}
