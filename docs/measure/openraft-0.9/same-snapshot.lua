-- harrow: --seed 1
-- An idle node takes two snapshots at the same index.
return {
  nodes = 3, time = 2, min_ops = 1, workload = register { rate = 10, mix = { read = 1 } },
  nemesis = function(cluster)
    for _ = 1, 2 do
      sleep(0.5)
      cluster:upkeep("snapshot", 1)
    end
  end,
}
