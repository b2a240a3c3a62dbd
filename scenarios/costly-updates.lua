-- The costs that van Renesse and Schneider simulate (OSDI 2004): a query takes 5 ms, and an update takes 50 ms on the
-- node that computes it and 20 ms on each other node. `--set updates=0.3` sets the share of updates.
local updates = math.floor(param("updates", 0.1) * 1000 + 0.5)
assert(updates >= 0 and updates <= 1000, "updates is a share, from 0 to 1")
return {
  doc = "Three nodes with slow CPUs, and 25 clients that never pause: the busiest node limits the throughput.",
  nodes = 3,
  settle = 30,
  network = { latency = 0.001, jitter = 0 },
  cluster = {
    read_cost = 0.005, write_cost = 0.05, apply_cost = 0.02, sync = 0,
    reads = "lease", -- one node answers a query alone
    election_timeout = 3, heartbeat = 0.5, -- heartbeats and requests wait behind up to 25 updates
  },
  client = { timeout = 20, try_timeout = 3 },
  workload = register { keys = 100, clients = 25, think = 0, mix = { read = 1000 - updates, write = updates } },
  checks = { linearizable() },
}
