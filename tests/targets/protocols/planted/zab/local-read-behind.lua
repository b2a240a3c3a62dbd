-- zab/local-read-behind fails invariants: reads keep a session's order.
-- harrow: --target zab:reads=local --seed 4170
return {
  nodes = 3, clients = 3, time = 0.9, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 0.7, client = 3, f = "write", key = "k0", value = 1 },
    { at = 0.8, client = 1, f = "write", key = "k0", value = 2 },
    { at = 0.8, client = 2, f = "write", key = "k0", value = 3 },
    { at = 0.8, client = 2, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.6, loss = 1, message = "commit", nth = 6, from = { 3 }, to = { 2 } },
  },
}
