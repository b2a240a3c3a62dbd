-- One long fault that every shipped target must survive. It lasts until the workload ends, so the system has only its
-- own recovery time.
local seconds, who = param("seconds", 20), param("who", "leader")
local faults = { kill = process.kill(who), pause = process.pause(who), cut = partition.isolate(who),
  unplug = partition.isolate(who, { clients = true }) }
local fault, gossip = faults[param("fault", "kill")], param("gossip", false)

local function sees_somebody(history)
  for op in history:ops { status = "ok" } do
    if #op.result[2] == 0 then return false, "a node sees nobody alive", { op.index } end
  end
  return true, "each node sees somebody alive"
end

return {
  nodes = 3, time = 2 + seconds, min_ops = 1, client = { timeout = 2 },
  workload = gossip and generator { clients = 1, gen.delay(0.25, gen.repeated { f = "members", key = "" }) }
    or register { clients = 3, keys = 2, rate = 5, mix = { read = 1, write = 1 } },
  nemesis = function(cluster)
    sleep(1.9)
    cluster:during(fault, seconds)
  end,
  checks = { gossip and check("members", sees_somebody) or linearizable() },
}
