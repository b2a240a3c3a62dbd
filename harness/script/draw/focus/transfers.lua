-- Each leadership transfer in a healthy cluster ends soon.
-- A round trip takes 10 ms, and a heartbeat comes every 50 of them. So a step that waits for a timer is obvious.
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = choose { 2, 3, 4, 5 }, network = { latency = 0.005 }, client = { timeout = 30, try_timeout = 2 },
  cluster = { election_timeout = 4, heartbeat = 0.5, reads = choose { "index", "lease", "log" },
    snapshot_entries = choose { 8, 500 }, costs = choose { "none", "measured" } },
  time = 36, workload = register { clients = 8, rate = 10, keys = 4 },
  nemesis = function(cluster)
    sleep(20)
    for _ = 1, 8 do
      local successor = choose(cluster:followers())
      cluster:transfer(successor)
      expect("a transfer needs no election timeout", function() return cluster:leader() == successor end, 2)
      sleep(uniform(0.6, 1.6))
    end
  end,
  checks = { linearizable(), latency { max = 3, from = 20 } },
}
