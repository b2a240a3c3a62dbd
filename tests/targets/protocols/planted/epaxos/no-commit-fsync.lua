-- epaxos/no-commit-fsync fails invariants: durable before announced.
-- harrow: --target epaxos --seed 2612
return {
  nodes = 3, clients = 2, time = 1.4, settle = 42, min_ops = 1, stable = true,
  cluster = { sync = { 0.002, 0.01 } },
  client = { timeout = 6, try_timeout = 0.6 },
  workload = register { keys = 6 },
  operations = {
    { at = 0.6, client = 2, f = "read", key = "k1" },
    { at = 1.27, client = 1, f = "write", key = "k5", value = 1 },
    { at = 1.29, client = 2, f = "read", key = "k1" },
  },
  nemesis = timeline {
    { "link", at = 0.6, delay = 1.5, between = { { 1, 3 }, { 2 } } },
    { "kill", at = 1.3, nodes = { 1, 3 } },
  },
}
