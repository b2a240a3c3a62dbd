-- multipaxos/skip-gaps fails recovers.
-- harrow: --target multipaxos --seed 6689
return {
  nodes = 3, clients = 3, time = 1, settle = 10, min_ops = 1,
  cluster = { election_timeout = 0.15, heartbeat = 0.03 },
  client = { timeout = 8, try_timeout = 2 },
  workload = register { keys = 1 },
  operations = {
    { at = 0.2, client = 1, f = "write", key = "k0", value = 1 },
    { at = 0.2, client = 1, f = "read", key = "k0" },
    { at = 0.62, client = 3, f = "write", key = "k0", value = 2 },
    { at = 0.63, client = 1, f = "write", key = "k0", value = 3 },
  },
  nemesis = timeline {
    { "link", at = 0.3, loss = 0.470889 },
    { "kill", at = 0.53, lasts = 0.37, nodes = { 1 } },
  },
}
