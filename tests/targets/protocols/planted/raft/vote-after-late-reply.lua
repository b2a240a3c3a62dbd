-- raft/vote-after-late-reply fails invariants: voters keep a lease.
-- harrow: --target raft --seed 7275 --time 2.8
local scenario = (function()
-- n2 renews the lease of n1, learns a higher term from a late answer, and at once votes in that term.
return {
  nodes = 3, time = 7, min_ops = 1, cluster = { reads = "lease" }, client = { pinned = true },
  workload = generator { clients = 3, gen.reserve(1, gen.stagger(0.01, gen.repeated { f = "read", key = "x" }), 1, {},
    gen.stagger(0.01, function() return { f = "write", key = "x", value = random(1000000) } end)) },
  checks = { linearizable() },
  nemesis = function(cluster)
    local function late(from, to, message, by)
      cluster:start(network.late { from = from, to = to, message = message, p = 1, by = by })
    end
    sleep(1.5)
    cluster:transfer(1)
    sleep(2 - now())
    cluster:start(network.delay { from = 3, to = 1, by = 2, jitter = 0 }) -- so n1 does not step down
    sleep(2)
    cluster:start(partition.one_way(1, 3))
    late(2, 3, "pre-vote?", 0.2)
    late(3, 2, "vote?", 0.2)
    local cut = cluster:start(partition.one_way(1, 2))
    cluster:await("an election began", 3)
    cluster:stop(cut)
    sleep(0.055)
    cluster:during(partition.one_way(1, 2), 1)
  end,
}
end)()

local changes = {
  min_ops = 1, stable = true,
  operations = {
    { at = 1.1, client = 1, f = "read", key = "x" },
  },
  nemesis = timeline {
    { "link", at = 0.6, delay = 2, from = { 3 }, to = { 1 } },
    { "link", at = 2.4, late = 1, late_by = 0.2, message = "pre-vote?", nth = 1, from = { 2 }, to = { 3 } },
    { "link", at = 2.4, late = 1, late_by = 0.2, message = "vote?", nth = 1, from = { 3 }, to = { 2 } },
    { "link", at = 2.4, cut = true, from = { 1 }, to = { 3 } },
    { "link", at = 2.4, cut = true, from = { 1 }, to = { 2 } },
  },
}
for field, value in pairs(changes) do scenario[field] = value end
return scenario
