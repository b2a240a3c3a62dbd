-- store/key-keeps-old-lease fails watch.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 3, time = 2.5, settle = 10, min_ops = 1, stable = true,
  workload = registry { services = 8 },
  checks = { check("watch") },
  operations = {
    { at = 0.3, client = 2, f = "register", key = "service8", value = 4 },
    { at = 1.8, client = 3, f = "register", key = "service8", value = 21 },
    { at = 2.47, client = 1, f = "register", key = "service5", value = 31 },
  },
  nemesis = {},
}
