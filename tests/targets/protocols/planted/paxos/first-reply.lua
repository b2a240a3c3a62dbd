-- paxos/first-reply fails invariants: later ballots carry what is chosen.
-- harrow: --target paxos --seed 3
return {
  nodes = 5, clients = 10, time = 0.3, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 0.01, client = 1, f = "write", key = "k0", value = 1 },
    { at = 0.02, client = 2, f = "write", key = "k0", value = 2 },
    { at = 0.04, client = 7, f = "write", key = "k0", value = 3 },
    { at = 0.04, client = 8, f = "read", key = "k0" },
    { at = 0.074, client = 2, f = "write", key = "k0", value = 4 },
    { at = 0.074, client = 3, f = "read", key = "k0" },
    { at = 0.083, client = 5, f = "write", key = "k0", value = 5 },
    { at = 0.1, client = 7, f = "write", key = "k0", value = 6 },
    { at = 0.22883, client = 2, f = "write", key = "k0", value = 7 },
    { at = 0.22979, client = 3, f = "write", key = "k0", value = 8 },
    { at = 0.235, client = 5, f = "write", key = "k0", value = 9 },
    { at = 0.239, client = 6, f = "write", key = "k0", value = 10 },
  },
  nemesis = {},
}
