-- n1 is cut off while n2 and n3 lose power, and with it the last writes. They take new writes before n1 returns.
return {
  nodes = 3, time = 24, settle = 20, min_ops = 1,
  cluster = { writeback = 3 },
  workload = register { keys = 1, clients = 3, rate = 20, mix = { write = 1 } },
  nemesis = timeline {
    { "link", at = 6, lasts = 16, cut = true, between = { { 1 }, { 2, 3 } } },
    { "power", at = 6, lasts = 1, nodes = { 2, 3 }, keep = 0 },
  },
}
