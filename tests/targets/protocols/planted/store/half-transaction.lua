-- store/half-transaction fails bank.
-- harrow: --target raft --seed 1
return {
  nodes = 3, clients = 4, time = 0.9, settle = 10, min_ops = 1, stable = true,
  workload = bank { accounts = 8 },
  checks = { check("bank") },
  operations = {
    { at = 0.03, client = 1, f = "read", value = 8 },
    { at = 0.81, client = 4, f = "transfer", value = { 1, 2, 5 } },
    { at = 0.815, client = 2, f = "transfer", value = { 8, 1, 1 } },
    { at = 0.89, client = 1, f = "read", value = 8 },
  },
  nemesis = {},
}
