-- Finds the containers that an experiment names, among the pods that its step can select. Both tools take a pod's first
-- container if the experiment names none.
local core = ...
local services = core.import("nemesis/services.lua")
local source = core.import("harness/script/experiments/source.lua")
local containers = {}

local NAME_MAX = 31 -- bytes of a container's name that its program keeps

-- Returns the services whose pods the step can select, if they have names for their containers.
local function selected_pods(step)
  local who, list = step.on.who, {}
  local named = type(who) == "table" and (who.service or who)
  for _, service in ipairs(core.services() or {}) do
    local is_selected = not (named or service.once or service.suite)
    for _, name in ipairs(type(named) == "table" and named or { named or nil }) do
      is_selected = is_selected or core.contains(service.nodes, (services.nodes_named(name) or { name })[1])
    end
    list[#list + 1] = is_selected and service.containers[1] and service or nil
  end
  return list
end

-- Returns the names in the field, which is a list, one name, or not given.
local function names_in(field, pods)
  local names, all = field.type == "list" and field:texts() or core.words(field:text("")), {}
  for _, service in ipairs(pods) do
    for _, name in ipairs(core.without(service.containers, all)) do all[#all + 1] = name end
  end
  for i, name in ipairs(names) do
    names[i] = name:sub(1, NAME_MAX)
    if not core.contains(all, names[i]) then
      field:refuse("the selected pods run no container %s, only %s; if `without` leaves it out, remove it there", name,
        table.concat(all, ", "))
    end
  end
  local distinct = {}
  for _, name in ipairs(names) do distinct[#distinct + 1] = not core.contains(distinct, name) and name or nil end
  return distinct
end

-- Returns the names of the programs that the field stands for, or nil if that is all that the selected nodes run.
function containers.programs(field, step)
  local pods = selected_pods(step)
  if not pods[1] then
    field:skip()
    field:note("the fault hits all programs of the node")
    return nil
  end

  local names, hits_all = names_in(field, pods), true
  for _, service in ipairs(pods) do
    hits_all = hits_all and #core.without(service.containers, names[1] and names or { service.containers[1] }) == 0
  end
  if hits_all or names[1] then return not hits_all and names or nil end

  for _, service in ipairs(pods) do
    if service.containers[1] ~= pods[1].containers[1] then
      field:refuse("the selected pods have different first containers; name one, or write an experiment for each")
    end
  end
  return { pods[1].containers[1] }
end

-- Returns a fault for each container that the field stands for. fault(program) gets nil for the whole node.
function containers.each(field, step, fault)
  local faults = {}
  for i, program in ipairs(containers.programs(field, step) or { false }) do faults[i] = fault(program or nil) end
  return source.all_of(faults)
end

-- For a fault that hits the whole pod in a cluster, too.
function containers.check(field, step)
  local pods = selected_pods(step)
  if pods[1] then names_in(field, pods) else containers.programs(field, step) end
end

return containers
