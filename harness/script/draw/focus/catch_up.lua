-- A snapshot has many chunks, each takes a round trip, and the others take several new snapshots meanwhile.
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = choose { 4, 4, 5 }, time = 22, network = { latency = 0.001 }, client = { timeout = 5, try_timeout = 0.5 },
  cluster = { election_timeout = 0.5, heartbeat = 0.1, snapshot_entries = choose { 8, 20 },
    message_bytes = 2048, log_entries = choose { 256, 256, 8192 } },
  workload = register { clients = 10, rate = 50, keys = 300, mix = { write = 1 }, value_bytes = 1800 },
  nemesis = function(cluster)
    sleep(3)
    local node = cluster:pick("follower")[1]
    cluster:during((choose { process.kill, partition.isolate })(node), 6)
    local goal = cluster:status(cluster:without(node)[1]).applied_index + 100
    cluster:start(network.delay { nodes = node, by = 0.05, jitter = 0 })
    expect("a distant node catches up under load",
      function() return (cluster:status(node).applied_index or 0) >= goal end, 12)
  end,
}
