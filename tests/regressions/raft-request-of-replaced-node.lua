-- The old n3's vote requests reach n1 at 20 s, when a new n3 leads. n1 enters the next term, and votes for n2.
-- harrow: --target raft --seed 2
return {
  nodes = 3, spares = 0, time = 22, min_ops = 1, cluster = { reads = "lease" }, client = { pinned = true },
  workload = register { keys = 1, clients = 3 },
  operations = { { at = 1.7, client = 1, f = "write", key = "k0", value = 1 },
    { at = 20.1, client = 2, f = "write", key = "k0", value = 2 }, { at = 20.17, client = 3, f = "read", key = "k0" } },
  nemesis = function(cluster)
    local function votes_arrive(from, at)
      return cluster:start(network.late { from = from, to = 1, message = "vote?", p = 1, by = at - now() })
    end
    sleep(1.5)
    cluster:transfer(1)
    sleep(0.5)
    local f = cluster:start(all_of(network.loss { from = 3, to = 2, message = "vote?", p = 1 },
      network.loss { from = { 1, 2 }, to = { 1, 2, 3 }, message = "pre-vote?", p = 1 },
      network.loss { from = 1, to = { 2, 3 }, message = "append?", p = 1 }))
    for k = 1, 5 do
      cluster:await("an election began", 3)
      local h = votes_arrive(3, 20 + k * 0.005)
      sleep(0.05)
      cluster:stop(h)
    end
    local cut = cluster:start(partition.isolate(3))
    cluster:stop(f)
    sleep(1.5)
    cluster:remove(3)
    cluster:stop(cut)
    sleep(0.3)
    cluster:add()
    sleep(0.5)
    cluster:transfer(3)
    sleep(15 - now())
    cluster:start(network.delay { from = 2, to = 3, by = 2, jitter = 0 })
    sleep(19 - now())
    cluster:start(network.loss { from = 1, to = { 2, 3 }, message = "pre-vote?", p = 1 })
    cluster:start(partition.one_way(3, 2))
    sleep(19.2 - now())
    cut = cluster:start(partition.one_way(3, 1))
    cluster:await("an election began", 2)
    cluster:stop(cut)
    if now() < 20 then votes_arrive(2, 20.04) sleep(20 - now()) end
    cluster:start(partition.one_way(1, 3))
    cluster:during(network.loss { from = 3, to = 1, message = "append?", p = 1 }, 1)
  end,
}
