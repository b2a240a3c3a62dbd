-- store/changed-stands-still fails revisions.
-- harrow: --target raft --seed 3258
return {
  nodes = 3, clients = 2, time = 0.5, settle = 10, min_ops = 1, stable = true,
  workload = revisions { keys = 4 },
  operations = {
    { at = 0.01, client = 1, f = "update", value = { { { "item/b2", "version", "=", 0 }, { "item/a2", "version", ">",
      0 } }, { { "item/b2" }, { "item/b4", 2 } }, { { "item/a3", 3 }, { "item/b3", 4 } } } },
    { at = 0.4, client = 2, f = "update", value = { { { "item/b4", "value", "!=", 0 }, { "item/a1", "changed", "=",
      6 } }, { { "item/a3", 56 } }, { { "item/b3", 57 }, { "item/b4", 58 } } } },
  },
  nemesis = {},
}
