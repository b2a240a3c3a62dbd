-- Every step is one that an operator may take, and each must work whatever came before. The restarts make the nodes
-- find the members in their snapshots, and the transfers give the lead to nodes that have had other roles.
return {
  settle = 60, min_ops = 1, stable = true,
  nodes = choose { 1, 2, 3 }, spares = 2, time = 90, client = { timeout = 10, try_timeout = 0.5 },
  cluster = { election_timeout = 0.5, heartbeat = 0.2, snapshot_entries = choose { 1, 2, 5, 500 } },
  workload = register { clients = 4, rate = choose { 2, 10 }, keys = 4 },
  nemesis = function(cluster)
    local function completes(change)
      change.keep_running = chance(0.5)
      expect("each change of a healthy cluster completes", cluster:change(change) == "done")
    end
    local function lead(node)
      for _ = 1, 5 do
        if cluster:leader() == node then return end
        cluster:transfer(node)
        sleep(0.6)
      end
    end
    while now() < 75 do
      expect("a healthy cluster has a leader", function() return cluster:leader() ~= nil end, 10)
      local m, step = cluster:members(), random(8)
      local voter = choose(m.voters)
      for _, node in ipairs(m.voters) do
        if node == cluster:leader() and chance(0.5) then voter = node end
      end
      local newcomer = choose { m.learners[1] or m.vacant[1] or false, m.vacant[1] or m.learners[1] or false }
      if step == 1 and #m.voters > 1 then
        completes { learners = voter }
      elseif step == 2 and #m.voters > 1 then
        completes { remove = voter }
      elseif step == 3 and newcomer then
        completes { add = newcomer, remove = voter }
      elseif step <= 5 and newcomer then
        completes { add = newcomer }
        if chance(0.5) then lead(newcomer) end
      elseif step == 6 then
        lead(choose(m.voters))
      end
      if chance(0.4) then cluster:during(choose { process.kill("all"), process.kill("random") }, 0.05) end
    end
  end,
}
