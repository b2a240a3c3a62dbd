-- store/refused-write-applied fails linearizable.
-- harrow: --target raft --seed 9949
return {
  nodes = 3, clients = 10, time = 1.5, settle = 10, min_ops = 1, stable = true,
  workload = history { keys = 3 },
  operations = {
    { at = 0.4, client = 9, f = "write", key = "k1", value = 7 },
    { at = 0.5, client = 3, f = "write", key = "k2", value = 13 },
    { at = 0.5, client = 10, f = "write", key = "k3", value = 15 },
    { at = 0.6, client = 7, f = "write", key = "k2", value = 17 },
    { at = 0.7, client = 4, f = "write", key = "k3", value = 21 },
    { at = 0.8, client = 10, f = "write", key = "k1", value = 24 },
    { at = 0.8, client = 7, f = "write", key = "k1", value = 29 },
    { at = 0.8, client = 4, f = "write", key = "k3", value = 30 },
    { at = 1, client = 3, f = "write", key = "k3", value = 41 },
    { at = 1.1, client = 10, f = "write", key = "k2", value = 46 },
    { at = 1.2, client = 6, f = "write", key = "k1", value = 48 },
    { at = 1.2, client = 4, f = "write", key = "k2", value = 49 },
    { at = 1.3, client = 10, f = "write", key = "k1", value = 69 },
    { at = 1.4, client = 1, f = "read", key = "k1" },
  },
  nemesis = {},
}
