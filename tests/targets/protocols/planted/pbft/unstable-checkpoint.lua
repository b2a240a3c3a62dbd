-- pbft/unstable-checkpoint fails invariants: stable certificate.
-- harrow: --target pbft --seed 1
return {
  nodes = 4, min_ops = 1, time = 1, cluster = { snapshot_entries = 4 },
  workload = register { clients = 4, rate = 10, keys = 1 },
}
