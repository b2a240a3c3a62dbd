-- harrow: --seed 1
-- RATIS-2235: a new node takes seconds to append its first entries, so the leader gives up the change. A new stream
-- sends them again. The disks are slow for the whole run, because a disk fault would excuse the logged assertion.
local function large_write() return { f = "write", key = "x", value = ("v"):rep(3000) .. random(1000000) } end
return {
  nodes = 1, spares = 1, time = 35, settle = 6, min_ops = 1, early_stop = true,
  cluster = { processors = 1, sync = 0.3 },
  settings = { log_queue = "4" },
  workload = generator { clients = 1, gen.limit(28, large_write) },
  nemesis = function(cluster)
    -- While the last writes commit, the leader does not look at the progress of the change.
    repeat sleep(0.2) until (cluster:status(1).applied_index or 0) >= 44
    cluster:add { learner = true }
  end,
}
