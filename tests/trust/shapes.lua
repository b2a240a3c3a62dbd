-- For the stores of toy/shapes.py, which promise no service during a fault. The seed chooses the load and the faults.
local nodes = math.random(2, 5)
local faults = { process.kill, process.terminate, process.pause, partition.one }

return {
  nodes = nodes,
  time = 8,
  min_ops = 1,
  client = { timeout = 1, pinned = chance(0.2) },
  workload = register { clients = choose { 1, 3, 8 }, keys = choose { 1, 4, 12 }, rate = 15,
    mix = { read = 2, write = 2, delete = choose { 0, 1 } } },
  nemesis = function(cluster)
    sleep(1)
    while true do
      sleep(1.5)
      cluster:during(choose(faults)(math.random(nodes)), choose { 0.5, 1.5, 3 })
    end
  end,
}
