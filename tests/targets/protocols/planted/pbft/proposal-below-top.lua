-- pbft/proposal-below-top fails invariants: later views keep what is committed.
-- harrow: --target pbft --seed 2643
return {
  nodes = 4, clients = 1, time = 2.2, settle = 42, min_ops = 1, stable = true,
  workload = register { keys = 1 },
  operations = {
    { at = 0.6, client = 1, f = "write", key = "k0", value = 1 },
  },
  nemesis = timeline {
    { "lie", at = 0.6, how = "minus_one", field = "sequence", nodes = { 4 } },
    { "link", at = 0.6, lasts = 1, cut = true, between = { { 1, 3, 4 }, { 2 } } },
    { "link", at = 1.7, lasts = 0.4, cut = true, between = { { 1, 2, 4 }, { 3 } } },
  },
}
