-- multipaxos/wiped-acceptor fails invariants: phase 1 in each configuration.
-- harrow: --target multipaxos --seed 6190
return {
  nodes = 3, spares = 2, clients = 20, time = 2.6, settle = 50, min_ops = 1, stable = true,
  cluster = { election_timeout = 0.5, heartbeat = 0.167, snapshot_entries = 4, message_bytes = 512 },
  network = { regions = { names = { "east", "west" }, placement = { 2, 2, 1, 2, 2 },
    clients = { ["east"] = 10, ["west"] = 10 }, rtt = { { 0.001, 0.05 }, { 0.05, 0.001 } } } },
  workload = register { keys = 1 },
  operations = {
    { at = 1.64, client = 9, f = "write", key = "k0", value = 1 },
    { at = 1.7, client = 17, f = "write", key = "k0", value = 2 },
    { at = 1.84, client = 2, f = "write", key = "k0", value = 3 },
    { at = 1.9, client = 10, f = "write", key = "k0", value = 4 },
    { at = 1.9, client = 12, f = "write", key = "k0", value = 5 },
  },
  nemesis = timeline {
    { "members", at = 1.1, add = { 4 } },
    { "members", at = 1.16, add = { 5 }, remove = { 2 } },
    { "link", at = 2.4, delay = 0.7, from = { 2, 3, 4, 5 }, to = { 1 } },
    { "members", at = 2.5, add = { 2 } },
  },
}
