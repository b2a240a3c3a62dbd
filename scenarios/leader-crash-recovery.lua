-- Measures the time from a leader's crash until the others notice it, and until one of them leads. The run's log has a
-- line for each, and the report shows the effect on clients. Both times depend on the election timeout: a short one
-- detects a crash early, but mistakes a slow link for a crash.
--   for t in 0.15 0.3 1; do harrow run leader-crash-recovery --set election_timeout=$t; done
-- A target without leaders loses a random node instead.
local election_timeout = param("election_timeout", 0.3)

local function who_leads_now(cluster, killed)
  for _, node in ipairs(cluster:without(killed)) do
    if cluster:status(node).role == "leader" then return node end
  end
end

return {
  doc = "The leader crashes again and again: the time to detect it and to replace it.",
  time = 60,
  workload = register { keys = 8, clients = 120, rate = 200 },
  cluster = { election_timeout = election_timeout, heartbeat = election_timeout / 6 },
  client = { try_timeout = 0.1 }, -- a dead node never answers, so clients must retry quickly
  nemesis = function(cluster)
    while true do
      sleep(4 + exponential(1))
      local leader = cluster:await_leader()
      cluster:kill(leader)
      local crashed = now()
      if not cluster.leaderless then
        local successor
        while not successor and now() < crashed + 60 * election_timeout do
          sleep(0.001)
          successor = who_leads_now(cluster, leader)
        end
        print(successor and string.format("n%d crashed; n%d leads %.3f s later", leader, successor, now() - crashed)
          or string.format("n%d crashed; nobody leads %.3f s later", leader, now() - crashed))
      end
      -- The node returns at the same time for every target, unless the election took longer than that.
      sleep(math.max(0, crashed + 2 + 5 * election_timeout - now()))
      cluster:start_node(leader)
    end
  end,
  checks = {
    linearizable(), available { within = 1 + 10 * election_timeout, during = true },
    new_leader { optional = true },
  },
}
