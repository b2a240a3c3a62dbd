-- harrow: --target {here}/../../examples/kafka/kafka.lua:client_pauses=true --seed 2
-- The leader of a partition appends messages, but cannot acknowledge them. The producer pauses while sends time out.
return {
  regression = { cause = "log/duplicate-message", check = "log", failed = 1, tried = 2, seeds = 12 },
  nodes = 3, time = 12, settle = 15, min_ops = 1,
  cluster = { processors = 1 },
  workload = log { logs = 1, clients = 20, rate = 10 },
  nemesis = function(cluster)
    sleep(2)
    cluster:during(partition.groups { { 1 }, { 2 }, { 3 } }, 9)
  end,
}
