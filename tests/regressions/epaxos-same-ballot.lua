-- n3 reaches only n1 and hears only n2, so its Prepares get no answer. If it raised its ballot for each of them, it
-- would outbid the recoveries of the majority forever.
-- harrow: --target epaxos --seed 5
return {
  nodes = 3, time = 16.5, settle = 42, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.3, heartbeat = 0.06, snapshot_entries = 4, message_bytes = 512,
    sync = { 0.002, 0.01 }, clock_drift_ppm = 200000 },
  client = { timeout = 1.2, pinned = "side", try_timeout = 0.6 },
  network = { latency = 0.01, jitter = 0.005 },
  workload = register { clients = 20, rate = 60, keys = 2, mix = { read = 1, write = 3, cas = 2 } },
  nemesis = timeline {
    { "link", at = 0.5, lasts = 0.4, delay = 1 },
    { "link", at = 0.9, cut = true, from = { 3 }, to = { 2 } },
    { "link", at = 0.9, cut = true, from = { 1 }, to = { 3 } },
  },
  checks = { linearizable(), majority_serves { within = 6 } },
}
