-- Joins the services that services.lua has listed into one ordinary target file. Each function of that file passes its
-- call on to the node's service, which sees a cluster of only its own nodes, numbered from 1. So any target file works
-- as a service without a change.
local file, core, services = ...

local DEFAULTS = { start_limit = 60, recovery = 10 } -- as for any target file

local of_node = {} -- the functions of a target with kinds see the nodes of all its parts
for _, service in ipairs(services) do
  for id = service.first, service.first + service.count - 1 do of_node[id] = service.whole end
end

local function settings_of(service, settings)
  if not service.settings then return settings end
  local own = {}
  for name, name_in_file in pairs(service.settings) do own[name] = settings[name_in_file] end
  return own
end

-- Sets each node's kind as the service's target names it, and returns the nodes by kind.
local function assign_kinds(service, nodes)
  local kinds = {}
  for _, part in ipairs(service.parts) do
    local first = part.first - service.first + 1
    kinds[part.kind] = { table.unpack(nodes, first, first + part.count - 1) }
    for _, node in ipairs(kinds[part.kind]) do node.kind = part.kind end
  end
  return kinds
end

-- Returns the cluster as the service sees it. A Lua state has only one cluster, so the result can be kept.
local function view(service, cluster)
  service = service.whole
  if not service.view then
    local nodes = {}
    for id = 1, service.count do
      local number = service.first + id - 1
      nodes[id] = {}
      for key, value in pairs(cluster.nodes[number] or {}) do nodes[id][key] = value end
      nodes[id].id, nodes[id].number = id, number
    end
    service.view = setmetatable({ size = service.count, nodes = nodes, places = nodes, members = nodes,
      kinds = service.target.kinds and assign_kinds(service, nodes),
      settings = settings_of(service, cluster.settings) }, { __index = cluster })
  end
  for _, node in ipairs(service.view.nodes) do -- it may have moved
    node.address = (cluster.nodes[node.number] or node).address
  end

  local shared = not service.is_set_up and core.shared(service.index)
  if shared then service.is_set_up, service.view.shared = true, json.decode(shared).value end
  return service.view
end

-- Calls a function of the node's service. Returns `default` if the service lacks it.
local function call(name, default, cluster, node)
  local service = of_node[node.id]
  if not service.file[name] then return default end
  local own = view(service, cluster)
  return service.file[name](own, own.nodes[node.id - service.first + 1])
end

local function any_has(name)
  for _, service in ipairs(services) do
    if service.file[name] then return true end
  end
  return false
end

local function forward(name, default)
  return any_has(name) and function(cluster, node) return call(name, default, cluster, node) end or nil
end

file.node, file.ready, file.status = forward "node", forward "ready", forward "status"
file.digest, file.metrics = forward("digest", false), forward "metrics"

file.prepare = any_has "prepare" and function(cluster, node)
  local result = call("prepare", nil, cluster, node)
  if type(result) ~= "table" or math.type(result.copy) ~= "integer" then return result end
  return setmetatable({ copy = result.copy + of_node[node.id].first - 1 }, { __index = result })
end or nil

-- The `setup` of a whole file would hold back all nodes. So each service's runs after the start of its first node.
function file.started(cluster, node)
  local service = of_node[node.id]
  local own = view(service, cluster)
  if service.file.setup and not service.is_set_up then
    if node.id ~= service.first then return nil, "setup() has not returned" end
    local value, reason = service.file.setup(own)
    if value == false or value == nil and reason ~= nil then
      return nil, "setup() fails: " .. tostring(reason or "it returned false")
    end
    core.shared(service.index, json.encode { value = value })
  end
  return call("started", true, cluster, node)
end

file.leaders = (any_has "leader" or any_has "leaders") and function(cluster)
  local all = {}
  for _, service in ipairs(services) do
    local own, leader, leaders = view(service, cluster), service.file.leader, service.file.leaders
    for _, id in pairs(leader and { (leader(own)) } or leaders and leaders(own) or {}) do
      all[#all + 1] = own.nodes[id] and own.nodes[id].number
    end
  end
  return all
end or nil

-- When the faults end, a node may still be shutting down.
local extra = { start_limit = 0, recovery = 0 }
for _, service in ipairs(services) do extra.recovery = math.max(extra.recovery, service.given.stop_grace or 0) end

-- Pods state no dependencies, so each may have to wait for all the others.
for _, service in ipairs(services) do
  if service.given.pod then
    local pod = core.shipped("runtime/services/pods", _G)(service)
    service.run_pod_action = pod.run_action
    for field, default in pairs(DEFAULTS) do
      extra[field] = extra[field] + pod.extra_time(field, tonumber(service.file[field]) or default)
    end
  end
end

-- A service can start or recover only after its dependencies, so the times add up along the longest chain.
for field, default in pairs(DEFAULTS) do
  local totals = {}
  for i, service in ipairs(services) do
    local before, own = 0, tonumber(service.file[field]) or default
    for j = 1, i - 1 do
      if service.needs & services[j].nodes ~= 0 then before = math.max(before, totals[j]) end
    end
    totals[i] = service.is_suite and before or before + own
  end
  file[field] = file[field] or math.min(math.max(table.unpack(totals)) + extra[field], 86400)
end

local function no_connection() return true end

-- Returns the table from which services.c reads the service's fields. Its functions take the settings of the file.
local function description(service)
  local fields = {}
  for name, value in pairs(service.file) do fields[name] = value end
  for _, name in ipairs { "install", "promises", "rules", "exact_terms" } do
    local inner = fields[name]
    if type(inner) == "function" then
      fields[name] = function(settings) return inner(settings_of(service, settings), service.whole.count) end
    end
  end
  if type(fields.timeouts) == "function" then
    fields.timeouts = function(cluster) return service.file.timeouts(view(service, cluster)) end
  end
  fields.doc, fields.settings = fields.doc or service.name, file.settings
  fields.open, fields.operations, fields.client = no_connection, {}, nil
  return fields
end

local serving = {}
for _, service in ipairs(services) do
  service.description = description(service)
  serving[#serving + 1] = service.serves and service or nil
  file.compute_limit = file.compute_limit or service.target.compute_limit
  if not service.serves and (service.given.operations or service.given.client) then
    core.fail(service.name, "clients do not use this service, so its operations would not run; add serves = true")
  end
end

-- A file without operations takes those of its only serving service.
local only = #serving == 1 and not (file.operations or file.client) and serving[1]
if only and (only.file.operations or only.file.client) then
  file.operations, file.close, file.open = only.file.operations, only.file.close, only.file.open and forward "open"
  file.client = only.file.client and function(cluster) return only.file.client(view(only, cluster)) end
  file.promises, file.lacks = file.promises or only.description.promises, file.lacks or only.file.lacks
  file.steps = file.steps or only.file.steps
end
for _, service in ipairs(serving) do
  if service ~= only and (service.given.operations or service.given.client) then
    core.fail(service.name, "it can have operations only if it alone serves clients, and the file has none")
  end
end
if not (file.operations or file.client) then file.open, file.operations = no_connection, {} end
