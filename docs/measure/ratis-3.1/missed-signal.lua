-- harrow: --seed 2
-- RATIS-2236: an idle node gets a request for a snapshot while its updater is between two waits.
-- About one request in fifty does, so the run is long. No automatic check sees the timeout.
local function write() return { f = "write", key = "x", value = random(1000000) } end
return {
  nodes = 1, time = 400, settle = 6, min_ops = 1, early_stop = true,
  cluster = { processors = 2 },
  workload = generator { clients = 1, gen.delay(4.5, write) },
  nemesis = function(cluster)
    cluster:start(process.preempt(1, { up_to = 0.1 }))
    while true do
      local applied = cluster:status(1).applied_index
      repeat sleep(0.1) until cluster:status(1).applied_index ~= applied
      sleep(0.8 + random(100) / 1000)
      expect("a requested snapshot is taken", cluster:upkeep("snapshot", 1).status == "ok")
    end
  end,
}
