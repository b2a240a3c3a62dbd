-- Translates Services into the field `routes`, and into the variables that tell each pod about them.
local core = ...
local findings = core.module "targets/translation/findings"
local containers = core.module "targets/kubernetes/containers"
local objects = core.module "targets/kubernetes/objects"
local routes = {}

local POD_NAME, POD_INDEX = "statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index"
local FIRST_ADDRESS = 11 -- within 10.96.0.0/12, the usual range; a cluster's own Services have lower ones

local function selects(selector, workload, index)
  local labels = workload.metadata.labels or {}
  local own = workload.kind == "StatefulSet"
    and { [POD_NAME] = workload.name .. "-" .. index, [POD_INDEX] = index .. "" }
  for key, value in pairs(selector) do
    if (own and own[key] or labels[key]) ~= value then return false end
  end
  return next(selector) ~= nil
end

-- Returns the names of the services and nodes that the Service leads to, and their workloads.
local function members_of(object, workloads)
  local names, members = {}, {}
  for _, workload in ipairs(workloads) do
    local pods = {}
    for index = 0, workload.namespace == object.namespace and workload.is_lasting and workload.count - 1 or -1 do
      pods[#pods + 1] = selects(object.spec.selector or {}, workload, index) and workload.name .. "-" .. index or nil
    end
    if pods[1] then
      members[#members + 1] = workload
      for _, name in ipairs(#pods == workload.count and { workload.short_name } or pods) do names[#names + 1] = name end
    end
  end
  if not names[1] then findings.note("the Service %s selects no pod", object.name) end
  return names, members
end

-- A name stands for a different port in each workload, or for none.
local function port_of(object, given, members)
  local text = given.targetPort or "0"
  local target = tonumber(text) or {}
  for _, workload in ipairs(type(target) == "table" and members or {}) do
    for _, container in ipairs { workload.main, table.unpack(workload.sidecars) } do
      target[workload.short_name] = target[workload.short_name] or containers.port(container, text, given.protocol)
    end
    if not target[workload.short_name] then
      findings.note("%s has no port %s for the Service %s", workload.name, text, object.name)
    end
  end
  return { name = given.name ~= "" and given.name or nil, protocol = given.protocol:lower(), port = given.port,
    target = target == 0 and given.port or target }
end

function routes.of(workloads)
  local list, taken, number = {}, {}, FIRST_ADDRESS
  for _, object in ipairs(objects) do taken[object.kind == "Service" and object.spec.clusterIP or ""] = true end
  local function new_address()
    local address = ("10.96.%d.%d"):format(number // 256, number % 256)
    number = number + 1
    return taken[address] and new_address() or address
  end

  for _, object in ipairs(objects) do
    if object.kind == "Service" and object.spec.type == "ExternalName" then
      findings.note("the Service %s does not resolve, because nodes reach no outside host", object.name)
    elseif object.kind == "Service" then
      local names, members = members_of(object, workloads)
      local address, ports = object.spec.clusterIP or "", {}
      for i, given in ipairs(object.spec.ports or {}) do ports[i] = port_of(object, given, members) end
      list[#list + 1] = { name = object.name, namespace = object.namespace, to = names, ports = ports,
        address = address == "" and new_address() or address ~= "None" and address or nil,
        not_ready = object.spec.publishNotReadyAddresses or nil }
    end
  end
  return list
end

local function variable_name(name) return (name:upper():gsub("-", "_")) end

-- Returns the variables such as DB_SERVICE_HOST and DB_PORT, which the kubelet sets for each Service with an address.
function routes.variables(list, workload)
  local variables = {}
  for _, route in ipairs(workload.pod.enableServiceLinks ~= false and list or {}) do
    local name = variable_name(route.name)
    for i, port in ipairs(route.address and route.namespace == workload.namespace and route.ports or {}) do
      local number, url = tostring(port.port), ("%s://%s:%d"):format(port.protocol, route.address, port.port)
      if i == 1 then
        variables[name .. "_SERVICE_HOST"], variables[name .. "_SERVICE_PORT"] = route.address, number
        variables[name .. "_PORT"] = url
      end
      if port.name then variables[name .. "_SERVICE_PORT_" .. variable_name(port.name)] = number end
      local link = ("%s_PORT_%d_%s"):format(name, port.port, port.protocol:upper())
      variables[link], variables[link .. "_PROTO"] = url, port.protocol
      variables[link .. "_PORT"], variables[link .. "_ADDR"] = number, route.address
    end
  end
  return variables
end

return routes
