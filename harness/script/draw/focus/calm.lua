-- Without faults, every operation succeeds soon, and the leader stays. One is elected within the first 20 s.
-- A round trip takes 10 ms, and a heartbeat comes every 50 of them. So a step that waits for a timer is obvious.
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = choose { 1, 2, 3, 4, 5, 5, 15 }, network = { latency = 0.005 }, client = { timeout = 30, try_timeout = 2 },
  cluster = { election_timeout = 4, heartbeat = 0.5, reads = choose { "index", "lease", "log" },
    snapshot_entries = choose { 8, 500 }, costs = choose { "none", "measured" } },
  time = 40, workload = register { clients = 8, rate = choose { 4, 10 }, keys = 50 },
  checks = { linearizable(), success { from = 20 }, latency { p90 = 0.15, from = 20 }, stable_leader { quiet = 20 } },
}
