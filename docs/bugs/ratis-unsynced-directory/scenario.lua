-- harrow: --target {here}/../../examples/ratis/ratis.lua --seed 1
-- All nodes lose power right after an election. Their logs are slow, so no sync has saved the rename of the vote yet.
return {
  regression = {
    cause = "log_rules/term-regression",
    check = "log_rules", failed = 3, tried = 3, seeds = 7,
  },
  nodes = 3, time = 2, settle = 10, min_ops = 1, early_stop = true, disk_faults = true,
  cluster = { processors = 1 },
  workload = generator { clients = 3,
    gen.sequence({ f = "write", key = "x", value = 1 }, gen.delay(0.5, gen.repeated { f = "read", key = "x" })) },
  nemesis = function(cluster)
    sleep(0.5)
    local stall = cluster:start(disk.stall("all", { by = 2, file = "log_*" }))
    cluster:transfer(cluster:pick("follower")[1])
    sleep(0.5)
    cluster:power_loss("all", { keep = 0, tear = 0 })
    cluster:stop(stall)
  end,
}
