-- epaxos/no-tie-break fails invariants: one order of what interferes.
-- harrow: --target epaxos --seed 3928
return {
  nodes = 3, clients = 2, time = 0.2, settle = 10, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 0.15, client = 2, f = "write", key = "k0", value = 1 },
    { at = 0.15, client = 1, f = "cas", key = "k0", value = { 2, 3 } },
  },
  nemesis = {},
}
