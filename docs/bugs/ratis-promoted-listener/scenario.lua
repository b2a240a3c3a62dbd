-- harrow: --target {here}/../../examples/ratis/ratis.lua --seed 1
-- A new node joins as a listener, and is promoted. The leader then restarts, and needs that node's vote.
return {
  regression = {
    cause = "recovers/no-leader",
    check = "recovers", failed = 3, tried = 3, seeds = 7,
  },
  nodes = 1, spares = 1, time = 3, settle = 10, min_ops = 1,
  cluster = { processors = 1 },
  workload = register { keys = 1, clients = 3, rate = 5 },
  nemesis = function(cluster)
    local leader = cluster:await_leader()
    cluster:add()
    sleep(1)
    cluster:kill(leader)
    cluster:start_node(leader)
  end,
}
