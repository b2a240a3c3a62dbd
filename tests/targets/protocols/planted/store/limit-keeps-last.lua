-- store/limit-keeps-last fails revisions.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 2, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = revisions { keys = 4 },
  operations = {
    { at = 0.03, client = 1, f = "update", value = { { { "item/a3", "version", "!=", 0 } }, { { "item/a4", 7 },
      { "item/b3", 8 } }, { { "item/a1", 9 }, { "item/a2", 10 } } } },
    { at = 0.08, client = 2, f = "list", key = "item/", value = 1 },
  },
  nemesis = {},
}
