-- pbft/vote-before-fsync fails invariants: durable before voted.
-- harrow: --target pbft --seed 1
return {
  nodes = 4, min_ops = 1, time = 1,
  workload = register { clients = 4, rate = 10, keys = 1 },
}
