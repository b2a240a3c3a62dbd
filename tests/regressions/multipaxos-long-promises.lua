-- After a restart of all nodes, promises take many pages. Two neighbours must not depose each other in turn.
-- harrow: --target multipaxos --seed 101740
return {
  nodes = 5, time = 10, settle = 42, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.3, heartbeat = 0.1, reads = "lease", snapshot_entries = 2000, message_bytes = 512,
    sync = { 0.002, 0.01 } },
  client = { timeout = 1.2, try_timeout = 1.2, pinned = false },
  network = { regions = { names = { "east", "west" }, rtt = { { 0.001, 0.03 }, { 0.03, 0.001 } },
    placement = { "east", "east", "east", "west", "west" } } },
  workload = register { clients = 20, rate = 60, keys = 1, mix = { read = 1, write = 3 } },
  nemesis = {
    every { fault = process.pause("leader"),
      min = 0.06, max = 0.3, duration = { 1.5, 6 } },
    every { fault = network.duplicate { p = 0.5, nodes = "leader" },
      min = 0.3, max = 1.2, duration = { 0.06, 0.3 } },
    every { fault = process.restart("all", { down = 0.1 }),
      min = 0.9, max = 3, duration = { 0.06, 0.3 } },
  },
}
