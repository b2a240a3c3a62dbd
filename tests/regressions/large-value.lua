-- A value of 10,000 bytes fits into a message, so the client must send it and the store must accept it.
-- harrow: --target multipaxos --seed 1
return {
  nodes = 3, clients = 1, time = 3, min_ops = 2,
  workload = register { keys = 1 },
  operations = {
    { at = 1, client = 1, f = "write", key = "k0", value = string.rep("x", 10000) },
    { at = 2, client = 1, f = "read", key = "k0" },
  },
}
