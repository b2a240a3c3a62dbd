-- Each membership change in a healthy cluster ends soon.
-- A round trip takes 10 ms, and a heartbeat comes every 50 of them. So a step that waits for a timer is obvious.
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = choose { 2, 3, 4 }, network = { latency = 0.005 }, client = { timeout = 30, try_timeout = 2 },
  cluster = { election_timeout = 4, heartbeat = 0.5, reads = choose { "index", "lease", "log" },
    snapshot_entries = choose { 8, 500 }, costs = choose { "none", "measured" } },
  spares = 3, time = 120, workload = register { clients = 8, rate = 3, keys = 4 },
  nemesis = function(cluster)
    local function completes(change)
      local began = now()
      expect("a change needs no election timeout", cluster:change(change) == "done" and now() - began < 3.9)
      sleep(1)
    end
    sleep(20)
    local vacant = cluster:members().vacant
    completes { add = vacant[1] }
    completes { add = vacant[2], remove = choose { "leader", "follower" } }
    completes { remove = choose { "leader", "follower" }, keep_running = chance(0.5) }

    local cut = cluster:start(partition.isolate(vacant[3]))
    expect("the leader gives up on a new node that it cannot reach",
      cluster:change { add = vacant[3], timeout = 80 } == "given up")
    cluster:stop(cut)
  end,
}
