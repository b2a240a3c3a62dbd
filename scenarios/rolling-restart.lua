-- Restarts one node after the other, as an upgrade does. The leader transfers its leadership before it restarts.
-- Clients should hardly notice.

-- harrow asks a third-party leader to hand over, and sees that it did, only after a delay.
local bundled = supports "cluster" and not target_facts().byzantine -- the primary of PBFT cannot hand over
local expect_of_bundled = bundled and expect or function() end

return {
  doc = "Restart every node in turn, as an upgrade does, with leadership handed over first.",
  workload = counter { keys = 2, clients = 10, rate = 150 },
  nemesis = function(cluster)
    while true do
      for _, node in ipairs(shuffle(cluster.nodes)) do
        sleep(uniform(1, 2))
        if cluster:leader() == node then
          cluster:transfer(choose(cluster:followers()))
          sleep(0.2)
        end
        -- Over slow links, a correct protocol may give a transfer up, so waiting alone is not enough.
        for _ = 1, bundled and 5 or 0 do
          if cluster:status(node).role ~= "leader" then break end
          cluster:transfer(choose(cluster:followers()))
          sleep(1)
        end
        expect_of_bundled("the node does not lead when it goes down", cluster:status(node).role ~= "leader")
        cluster:kill(node)
        sleep(uniform(0.3, 1.5))
        cluster:start_node(node)
      end
    end
  end,
  checks = { counter(), linearizable(), available { within = 3, during = true } },
}
