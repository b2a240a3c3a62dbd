-- store/less-or-equal fails revisions.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 6, time = 0.5, settle = 10, min_ops = 1, stable = true,
  workload = revisions { keys = 4 },
  operations = {
    { at = 0.02, client = 3, f = "update", value = { { { "item/b1", "value", "!=", 0 } }, { { "item/a1", 5 } },
      { { "item/a3", 6 } } } },
    { at = 0.4, client = 3, f = "update", value = { { { "item/a3", "changed", "=", 0 } }, { { "item/b1", 11 } },
      { { "item/b2", 12 } } } },
    { at = 0.4, client = 3, f = "update", value = { { { "item/b1", "created", ">", 1 } }, { { "item/b4", 67 } },
      { { "item/a2", 68 } } } },
    { at = 0.46, client = 6, f = "update", value = { { { "item/b4", "version", "<", 1 } }, { { "item/b1", 74 },
      { "item/b4" } }, { { "item/b3", 76 } } } },
  },
  nemesis = {},
}
