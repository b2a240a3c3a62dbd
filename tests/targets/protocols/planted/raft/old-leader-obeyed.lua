-- raft/old-leader-obeyed fails invariants: commit of the current term.
-- harrow: --target raft --seed 1532
return {
  nodes = 5, clients = 1, time = 3.3, settle = 42, min_ops = 1, stable = true,
  network = { latency = 0.01, jitter = 0.005 },
  workload = register { keys = 1 },
  operations = {},
  nemesis = timeline {
    { "link", at = 0.4, delay = 0.2, from = { 1, 3, 4, 5 }, to = { 2 } },
    { "link", at = 0.4, delay = 0.2, from = { 1, 3, 4, 5 }, to = { 2 } },
    { "link", at = 0.8, delay = 0.4, from = { 1, 2, 3, 5 }, to = { 4 } },
    { "link", at = 1.1, delay = 2.7, from = { 3 }, to = { 1, 2, 4, 5 } },
  },
}
