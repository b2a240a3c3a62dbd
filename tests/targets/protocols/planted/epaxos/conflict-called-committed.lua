-- epaxos/conflict-called-committed fails invariants: answers match the records.
-- harrow: --target epaxos --seed 1488
return {
  nodes = 5, clients = 4, time = 1, settle = 42, min_ops = 1, stable = true,
  workload = append { keys = 1 },
  operations = {
    { at = 0.6, client = 4, f = "append", key = "k0", value = 1 },
    { at = 0.6, client = 2, f = "append", key = "k0", value = 2 },
  },
  nemesis = timeline {
    { "link", at = 0.6, loss = 0.5 },
  },
}
