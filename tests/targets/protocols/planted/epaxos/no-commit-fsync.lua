-- epaxos/no-commit-fsync fails invariants: one value an instance.
-- harrow: --target epaxos --seed 100000086
return {
  nodes = 3, clients = 3, time = 4.1, settle = 36, min_ops = 1, stable = true,
  cluster = { sync = { 0.002, 0.01 } },
  client = { timeout = 3, try_timeout = 0.6 },
  network = { latency = 0.0002, jitter = 0.0001 },
  workload = register { keys = 1 },
  operations = {
    { at = 1.2, client = 3, f = "cas", key = "k0", value = { 1, 2 } },
    { at = 2.401, client = 2, f = "write", key = "k0", value = 3 },
    { at = 3.6, client = 2, f = "write", key = "k0", value = 4 },
    { at = 3.624, client = 3, f = "cas", key = "k0", value = { 5, 6 } },
  },
  nemesis = timeline {
    { "kill", at = 1.2, lasts = 2, nodes = { 3 } },
    { "kill", at = 2.24, lasts = 0.1, nodes = { 2 } },
    { "slow", at = 3.2, percent = 20, nodes = { 2 } },
    { "kill", at = 3.658, nodes = { 1, 2, 3 } },
  },
}
