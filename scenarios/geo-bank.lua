-- Clients in three regions use the accounts, and one region is sometimes cut off. No transfer may take effect in only
-- one region.
local names = { "eu", "us", "asia" }

return {
  doc = "Money moves between accounts from three regions, while one of them is cut off.",
  nodes = 5,
  workload = bank { clients = 12, rate = 40 },
  min_ops = 200,
  cluster = { heartbeat = 0.2, election_timeout = 1.2 },
  client = { timeout = 15, try_timeout = 3 },
  network = {
    jitter = 0.002,
    regions = {
      names = names, placement = { "eu", "eu", "us", "us", "asia" },
      rtt = { { 0.001, 0.09, 0.16 }, { 0.09, 0.001, 0.17 }, { 0.16, 0.17, 0.001 } },
    },
  },
  nemesis = every {
    min = 5, max = 10, duration = { 3, 8 },
    fault = function(cluster) return partition.one(cluster:region(names[random(3)])) end,
  },
}
