-- epaxos/own-preaccept-trusted fails invariants: interfering commands wait.
-- harrow: --target epaxos --seed 8760
return {
  nodes = 5, clients = 5, time = 1, settle = 36, min_ops = 1, stable = true,
  client = { timeout = 3, try_timeout = 0.3 },
  network = { latency = 0.0075, jitter = 0.00375 },
  workload = append { keys = 1 },
  operations = {
    { at = 0.3, client = 2, f = "append", key = "k0", value = 1 },
    { at = 0.34, client = 3, f = "read", key = "k0" },
    { at = 0.8, client = 5, f = "append", key = "k0", value = 2 },
  },
  nemesis = timeline {
    { "kill", at = 0.3, lasts = 0.3, nodes = { 2, 3, 4 } },
    { "kill", at = 0.96, nodes = { 4 } },
  },
}
