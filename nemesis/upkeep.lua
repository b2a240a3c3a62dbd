-- Upkeep: what operators do to a healthy system, such as a compaction. The target file defines the tasks.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")

-- Returns a fault that starts the task on the nodes that `who` selects. The task goes on after the fault has ended.
local function upkeep(task, who)
  if type(task) ~= "string" then core.fail('upkeep: expected the name of a task, as in upkeep("compact", "leader")') end
  return lib.on_nodes("upkeep", task, who, {}, nil, { task = task })
end

return { upkeep = args.strict("upkeep", upkeep) }
