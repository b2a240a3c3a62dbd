-- store/snapshot-merged fails invariants: equal states.
-- harrow: --target raft --seed 1
return {
  nodes = 3, time = 6, min_ops = 1, stable = true,
  cluster = { snapshot_entries = 10 },
  workload = leases { ttl = 1 },
  nemesis = every { min = 1.5, max = 2, duration = 3, fault = partition.one("follower") },
}
