-- store/silent-expiry fails watch.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 2, time = 0.1, settle = 10, min_ops = 1, stable = true,
  workload = registry { services = 8 },
  checks = { check("watch") },
  operations = {
    { at = 0.02, client = 2, f = "register", key = "service7", value = 1 },
  },
  nemesis = {},
}
