-- chain/removed-tail-serves fails invariants: reads rest on a quorum.
-- harrow: --target chain --seed 1
return {
  nodes = 3, clients = 3, time = 1.2, settle = 10, min_ops = 1, stable = true,
  workload = append { keys = 1 },
  operations = {
    { at = 1.1, client = 1, f = "append", key = "k0", value = 1 },
    { at = 1.16, client = 3, f = "read", key = "k0" },
  },
  nemesis = timeline {
    { "link", at = 0.6, cut = true, between = { { 1, 2 }, { 3 } } },
  },
}
