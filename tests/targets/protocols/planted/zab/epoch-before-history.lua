-- zab/epoch-before-history fails invariants: history before epoch.
-- harrow: --target zab --seed 1305
return {
  nodes = 3, clients = 1, time = 0.6, settle = 10, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15, heartbeat = 0.03 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.3, client = 1, f = "write", key = "k0", value = 1 },
  },
  nemesis = timeline {
    { "link", at = 0.3, lasts = 0.2, cut = true, between = { { 1 }, { 2, 3 } } },
    { "link", at = 0.3, loss = 0.300467 },
  },
}
