-- harrow: --target {here}/../../examples/ratis/ratis.lua --seed 2
-- The leader confirms a read, and is cut off. It goes on answering reads, while a new leader acknowledges writes.
local reads = gen.rate(40, gen.repeated { f = "read", key = "x" })
local writes = gen.rate(40, function() return { f = "write", key = "x", value = random(1000000) } end)
return {
  regression = {
    cause = "linearizable/stale-read",
    check = "linearizable", failed = 1, tried = 2, seeds = 12,
  },
  nodes = 3, time = 2, settle = 10, min_ops = 1,
  cluster = { processors = 1 },
  client = { timeout = 0.2, pinned = true },
  workload = generator { clients = 18, gen.reserve(9, reads, gen.sequence(gen.sleep(0.6), writes)) },
  nemesis = timeline { { "link", at = 0.5, cut = true, between = { "leader", "followers" } } },
  checks = { linearizable() },
}
