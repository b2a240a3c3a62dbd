-- The scenario of defects.sh for the check `expectations`. In defects.lua, it would make all other runs unknown.
return {
  nodes = 3,
  time = 5,
  min_ops = 10,
  workload = register { clients = 3, rate = 12 },
  nemesis = function(cluster)
    sleep(1)
    cluster:isolate(1)
    expect("the old leader steps down", function() return cluster:status(1).role ~= "leader" end, 3)
    cluster:heal()
  end,
}
