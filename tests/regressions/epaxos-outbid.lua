-- n5 reaches only n4, and keeps raising its ballots there. The recoveries of the majority must still get through.
-- harrow: --target epaxos --seed 1843
return {
  nodes = 5, time = 10, settle = 36, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.15, heartbeat = 0.05, snapshot_entries = 100, message_bytes = 2048 },
  client = { timeout = 1.5, try_timeout = 0.3 },
  network = { latency = 0.0075, jitter = 0.00375 },
  workload = register { clients = 20, rate = 60, keys = 1, mix = { read = 3, write = 3, cas = 2 } },
  nemesis = timeline { { "link", at = 0.48, cut = true, from = { 5 }, to = { 1, 2, 3 } } },
  checks = { linearizable(), available { within = 6, during = true } },
}
