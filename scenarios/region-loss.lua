-- A whole region is cut off with its clients or loses power, and later returns. Two regions have two nodes each and the
-- third has one, so a majority always remains. The clients of a region without power use the next region.
--   harrow run region-loss --set region=eu --set loss=power
local region = param("region", "any") -- the region that is lost; "any": a random one each time
local loss = param("loss", "any") -- "cut", "power" or "any"

local names = { "va", "ca", "eu" }

return {
  doc = "A region is cut off or loses power. The others must go on, and it must catch up.",
  nodes = 5,
  time = 90,
  settle = 20,
  -- A region that is cut off holds each of its requests for up to the timeout, and each needs a client.
  workload = register { clients = 480, keys = 2, rate = 40, conflict = 0.1, mix = { read = 1, write = 1 } },
  cluster = { leader = "va", heartbeat = 0.15, election_timeout = 0.8, snapshot_entries = 200 },
  client = { timeout = 10, try_timeout = 1.5 },
  network = {
    jitter = 0.001,
    regions = {
      names = names,
      placement = { "va", "ca", "eu", "va", "ca" },
      rtt = { { 0.0005, 0.085, 0.090 }, { 0.085, 0.0005, 0.156 }, { 0.090, 0.156, 0.0005 } },
    },
  },
  disk_faults = true,
  nemesis = every {
    min = 10, max = 14, duration = { 5, 10 },
    fault = function(cluster)
      local lost = region == "any" and choose(names) or region
      local how = loss == "any" and choose { "cut", "power" } or loss
      if how == "cut" then return partition.region(lost) end
      return disk.power_loss(cluster:region(lost))
    end,
  },
  checks = {
    -- PBFT needs more than two thirds of the nodes, so it cannot do without each of three regions.
    linearizable(), available { within = 9, during = not target_facts().byzantine },
    majority_serves { optional = true }, catches_up { optional = true },
  },
}
