-- Turns the field `services` of a target file into a list. Each item has the service's name, its nodes, its
-- dependencies, and its `file`: the table of an ordinary target file that describes only this service.
-- service_calls.lua then joins these files into one. services.c provides `core`.
--
-- A target with kinds gives several items, its `parts`. They share their `whole`. Any other item is its own whole.
local file, core = ...

local RETRY_SECONDS = 0.5 -- between two commands that ask a node for its health or its role; each costs a process

-- In a service without `node`, these fields are the result of that function.
local node_fields = { command = "argv", args = "args", env = "env", files = "files", directory = "directory",
  mounts = "mounts", groups = "groups", stop_signal = "stop_signal", stdin_open = "stdin_open" }

local function copy(from, with_functions)
  local to = {}
  for key, value in pairs(core.with_inherited(from or {}, with_functions)) do to[key] = value end
  return to
end

-- Runs a shipped target file. It gets its own copies of the shipped modules, whatever the user's folder `lib` has.
local function load_shipped(name)
  local modules = {}
  local globals = setmetatable({}, { __index = _G })
  function globals.require(module)
    modules[module] = modules[module] or core.shipped(module:gsub("%.", "/"), globals)()
    return modules[module]
  end
  local chunk = name:find("^[%w-]+$") and core.shipped(name, globals)
  return chunk and chunk()
end

-- Returns the fields that the service takes from its `target`.
local function inherited_fields(name, given)
  local target = given.target or {}
  if type(target) == "string" then
    target = load_shipped(target) or core.fail(name, ("there is no shipped target file \"%s\"; a service can be a "
      .. "server from `harrow targets`, such as etcd, but not a bundled protocol, such as raft. Give its settings as "
      .. "settings = { NAME = VALUE }, and your own file as target = require \"NAME\""):format(target), "target")
  end
  if type(target) ~= "table" then
    core.fail(name, "target must be the name of a shipped target, or a table", "target")
  end
  if target.services then core.fail(name, "its target has services itself; list them in this file", "target") end
  local fields = copy(target, true)
  for _, field in ipairs(core.whole_file_fields) do fields[field] = nil end
  return fields, target
end

-- Declares the settings of the service's target as SERVICE_SETTING in the file, with the service's values as defaults.
-- A hunt does not vary them: it tests the application as it is configured. Returns the file's name for each setting.
local function declare_settings(name, declared, values)
  local names = {}
  for setting in pairs(copy(values)) do
    if declared[setting] == nil then
      core.fail(name, ("its target has no setting '%s'"):format(setting), "settings", setting)
    end
  end
  for setting, declaration in pairs(copy(declared)) do
    local allowed = type(declaration) == "table" and { table.unpack(declaration) } or { declaration }
    if type(allowed[1]) == "boolean" and #allowed == 1 then allowed[2] = not allowed[1] end
    local value, texts = values[setting], {}
    for i, other in ipairs(allowed) do texts[i], texts[tostring(other)] = tostring(other), i end
    if value ~= nil and #allowed == 1 then
      allowed[1] = tostring(value)
    elseif value ~= nil then
      local at = texts[tostring(value)] or core.fail(name, ("the setting %s cannot be \"%s\"; it is one of %s")
        :format(setting, value, table.concat(texts, ", ")), "settings", setting)
      table.insert(allowed, 1, table.remove(allowed, at))
    end

    names[setting] = name:gsub("-", "_"):gsub("^%d", "_%0") .. "_" .. setting
    if file.settings[names[setting]] ~= nil then
      core.fail(name, ("the file already has a setting %s; rename that, or this service"):format(names[setting]))
    end
    file.settings[names[setting]] = allowed
  end
  return names
end

-- In an image, ./app.py is a file of the image.
local function resolve_paths(cluster, argv, image) return image and argv or core.resolve_paths(argv, cluster.here) end

-- Returns the function `node`. The service's fields replace those in the result of `inner`, but add to its tables.
local function node_function(given, inner, image)
  return function(cluster, node)
    local result = inner and inner(cluster, node)
    if inner and type(result) ~= "table" then return result end
    result = copy(result)
    for field, key in pairs(node_fields) do
      if given[field] and (field == "env" or field == "files") then
        result[key] = copy(result[key])
        for name, value in pairs(copy(given[field])) do result[key][name] = value end
      elseif given[field] then
        result[key] = field == "command" and resolve_paths(cluster, given.command, image) or given[field]
      end
    end
    if given.suite and given.pod then result.args = nil end
    if given.user ~= nil and type(given.user) ~= "boolean" then result.user = given.user end
    return result
  end
end

local function port_check(port)
  return function(_, node)
    local connection = tcp.connect(node.address, port)
    if connection then connection:close() end
    return connection ~= nil,
      ("it accepts no connection on port %d; it must listen on 0.0.0.0 or %s"):format(port, node.address)
  end
end

local function describe_exit(command, status, output)
  local last_line = output:sub(-200):match("([^\n]*%S)%s*$")
  return ("%s exited with status %d%s"):format(command, status, last_line and ": " .. last_line or "")
end

local function command_check(argv, image)
  local failed_at
  return function(cluster, node)
    if failed_at then os.sleep(math.max(0.001, failed_at + RETRY_SECONDS - os.clock())) end
    local status, output, errors = process.run(resolve_paths(cluster, argv, image), { node = node })
    failed_at = status ~= 0 and os.clock() or nil
    if not status then return false, "its health check gave no result: " .. output end
    return status == 0, describe_exit("its health check", status, output .. errors)
  end
end

-- Returns a function `status` for a command that exits with 0 on the leader.
local function leader_check(argv, image)
  local asked_at
  return function(cluster, node)
    if asked_at then os.sleep(math.max(0.001, asked_at + RETRY_SECONDS - os.clock())) end
    asked_at = os.clock()
    local status, output, errors = process.run(resolve_paths(cluster, argv, image), { node = node })
    if not status then return nil, "the `leader` command gave no result: " .. output end
    if status == 0 then return { role = "leader" } end
    local has_started = status ~= 126 and status ~= 127 -- otherwise it says nothing about the role
    return has_started and { role = "follower" } or nil, describe_exit("the `leader` command", status, output .. errors)
  end
end

local function ready_function(given, ready, image)
  if given.once then return function() return false, "it runs once, and has not exited yet" end end
  if type(ready) == "number" then return port_check(ready) end
  if type(ready) == "table" then return command_check(ready.command, image) end
  return ready or function() return true end
end

-- Returns the fields of a service whose command is the suite. Test commands need a running node, so the node sleeps.
local function as_suite(name, given)
  if type(given.suite) ~= "table" and given.suite ~= true then
    core.fail(name, "suite must be true, or a table with options such as timeout", "suite")
  end
  if not given.command then core.fail(name, "a suite needs a command", "suite") end
  for _, field in ipairs { "tests", "once", "ready" } do
    if given[field] then core.fail(name, ("a suite cannot have `%s`; remove it"):format(field), field) end
  end

  local fields, tests = copy(given, true), given.suite == true and {} or copy(given.suite)
  tests.commands = { { command = given.command, name = given.pod and name } } -- that of a pod is often a script
  fields.tests, fields.command, fields.faults, fields.serves = tests, { "sleep", "2147483647" }, false, false
  fields.restart = given.pod and given.restart == "on-failure" and given.restart or nil -- for its init containers
  fields.pod = given.pod and { sidecars = given.pod.sidecars } -- its own probes are not meant for `sleep`
  return fields
end

local function has_probes(pod)
  for _, container in ipairs { pod, table.unpack(pod.sidecars or {}) } do
    if container.readiness or container.startup then return true end
  end
  return false
end

local function describe(name, given)
  if given.suite then given = as_suite(name, given) end
  local own, target = inherited_fields(name, given)
  if given.settings and not given.target then
    core.fail(name, "settings are the values for its `target`; declare your own settings at the top of the file",
      "settings")
  end
  if given.pod and given.node then own.prepare, own.user = nil, nil end -- they belong to the target's own `node`
  local settings = given.target and declare_settings(name, own.settings or {}, given.settings or {})
  for field, value in pairs(copy(given, true)) do
    if not core.service_fields[field] then own[field] = value end
  end
  if not (own.node or given.command or own.image) then core.fail(name, "it needs a command, an image or a target") end
  if given.pod and not own.image then core.fail(name, "a pod needs an image", "pod") end
  if given.once and given.restart == "always" then core.fail(name, "with once, restart cannot be \"always\"") end

  if type(given.leader) ~= "table" then
    own.leader = given.leader or own.leader
  elseif own.status or own.leader or own.leaders then
    core.fail(name, "it already has a function that names its leader; remove the command", "leader")
  else
    own.status = leader_check(given.leader.command, own.image)
  end

  local ready = given.ready or own.ready
  own.node = node_function(given, own.node, own.image)
  own.ready = ready_function(given, ready, own.image)
  if given.user ~= nil then own.user = given.user == true end
  if own.uses_names == nil and not given.target then own.uses_names = file.uses_names end
  return { name = name, given = given, target = target, file = own, settings = settings,
    count = math.tointeger(given.count) or 1, shipped = type(given.target) == "string",
    has_ready = ready ~= nil or given.pod ~= nil and has_probes(given.pod),
    restarts = own.may_exit ~= false and (given.restart == "always" or given.restart == "on-failure"),
    is_suite = given.suite and true or false }
end

-- Returns a map from the name of each dependency to "ready" or "started".
local function dependencies(name, after)
  local conditions = {}
  for key, value in pairs(type(after) == "table" and copy(after) or { after }) do
    local other, condition = key, value
    if type(key) == "number" then other, condition = value, "ready" end
    if not file.services[other] then
      core.fail(name, ("after: there is no service '%s'"):format(other), "after", key)
    end
    if condition ~= "ready" and condition ~= "started" then
      core.fail(name, ("after: %s must be \"ready\" or \"started\""):format(other), "after", key)
    end
    conditions[other] = condition
  end
  return conditions
end

local list, by_name, size = {}, {}, 0

-- Appends a service after those that it depends on. `path` is the chain of dependencies that has led to it.
local function add(name, path)
  if by_name[name] then return by_name[name] end
  if by_name[name] == false then core.fail(name, "the dependencies form a cycle: " .. path, "after") end
  by_name[name] = false
  local service = describe(name, file.services[name])
  service.needs, service.awaits = 0, 0
  for other, condition in pairs(dependencies(name, service.given.after)) do
    local nodes = add(other, path .. ", " .. other).nodes
    service.needs = service.needs | nodes
    if condition == "ready" then service.awaits = service.awaits | nodes end
  end

  service.whole, service.first, service.index, service.nodes = service, size + 1, #list + 1, 0
  service.parts = service.target.kinds and core.shipped("runtime/services/service_kinds", _G)(service, file, core)
    or { service }
  for _, part in ipairs(service.parts) do
    part.first, part.nodes = size + 1, ((1 << part.count) - 1) << size
    if part.after then part.needs, part.awaits = part.needs | part.after.nodes, part.awaits | part.after.nodes end
    list[#list + 1], size, service.nodes = part, size + part.count, service.nodes | part.nodes
  end
  by_name[name], service.count = service, size + 1 - service.first
  return service
end

-- Returns the mask of the nodes of a service, and of those that it needs. Without `needs`, its dependencies count.
local function needed_nodes(service, found)
  if found & service.nodes ~= 0 then return found end
  found = found | service.nodes
  local given = service.given
  for key, name in pairs(type(given.needs) == "table" and copy(given.needs) or { given.needs }) do
    if not by_name[name] then
      core.fail(service.name, ("needs: there is no service '%s'"):format(name), "needs", key)
    end
    found = needed_nodes(by_name[name], found)
  end
  for name in pairs(given.needs == nil and dependencies(service.name, given.after) or {}) do
    found = needed_nodes(by_name[name], found)
  end
  return found
end

-- A suite stands for the clients, so every service needs it.
local function find_unneeded()
  local optional = 0
  for _, service in ipairs(list) do optional = optional | (service.is_suite and 0 or service.nodes) end
  for _, service in ipairs(list) do
    service.unneeded = service.given.needs and optional & ~needed_nodes(service.whole, 0) or 0
  end
end

-- Clients use the services that say so. If none does, they use those on which no long-running service depends. Of
-- these, they do not use one that another has left out of its `needs`, such as a worker.
local function choose_serving()
  local declared, needed, any = false, 0, false
  for i = #list, 1, -1 do
    local service, given = list[i], list[i].given
    declared = declared or given.serves == true
    if not given.once and given.serves ~= false or service.nodes & needed ~= 0 then needed = needed | service.needs end
  end
  local left_out = 0
  for _, service in ipairs(list) do
    if service.nodes & needed == 0 then left_out = left_out | service.unneeded end
  end
  for _, service in ipairs(list) do
    local serves = service.given.serves
    if serves == nil then
      serves = not declared and service.nodes & needed == 0
        and (service.given.needs ~= nil or service.nodes & left_out == 0)
    end
    service.serves = serves and not service.given.once
    any = any or service.serves
  end
  if not any then core.fail(nil, "at least one service must keep running and serve clients") end
end

file.services = core.with_inherited(file.services)
if type(file.services) ~= "table" or next(file.services) == nil or file.services[1] ~= nil then
  core.fail(nil, "write a table indexed by name, such as { db = { target = \"postgres\" } }")
end
if type(file.settings or {}) ~= "table" then core.fail(nil, "the file's `settings` must be a table") end
file.settings = copy(file.settings)
local function check_size(nodes)
  if nodes <= core.nodes_max then return end
  core.fail(nil, ("they have %d nodes together, and harrow runs at most %d"):format(nodes, core.nodes_max))
end

local least_size = 0
for name, given in pairs(file.services) do
  core.check(tostring(name), given)
  least_size = least_size + (math.tointeger(given.count) or 1)
end
check_size(least_size) -- before the work that grows with the square of their number
for name in pairs(file.services) do add(name, name) end
check_size(size)
find_unneeded()
choose_serving()
return list
