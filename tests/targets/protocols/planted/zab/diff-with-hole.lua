-- zab/diff-with-hole fails invariants: log matching.
-- harrow: --target zab --seed 1000
return {
  nodes = 3, clients = 1, time = 1.3, settle = 10, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15, heartbeat = 0.03 },
  workload = register { keys = 1 },
  operations = {
    { at = 1.2, client = 1, f = "write", key = "k0", value = 1 },
  },
  nemesis = timeline {
    { "kill", at = 0.45, lasts = 0.55, nodes = { 3 } },
    { "link", at = 0.8, loss = 0.416579 },
  },
}
