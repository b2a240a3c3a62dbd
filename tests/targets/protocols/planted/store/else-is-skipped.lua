-- store/else-is-skipped fails revisions.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 1, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = revisions { keys = 4 },
  operations = {
    { at = 0.01, client = 1, f = "update", value = { { { "item/b2", "version", "=", 0 }, { "item/a2", "version", ">",
      0 } }, { { "item/b2" }, { "item/b4", 2 } }, { { "item/a3", 3 }, { "item/b3", 4 } } } },
  },
  nemesis = {},
}
