-- Turns the selectors of pods into selections of nodes. A selection begins with all nodes, and each term narrows it.
-- Labels are fixed, so that happens now. Only a role, such as "leader", is left for the time when the fault starts.
local core = ...
local services = core.import("nemesis/services.lua")
local selectors = {}

local ROLES = core.words "leader leaders follower followers minority majority"
-- These labels also match a service by its name.
local NAME_LABELS = core.words("app name component service k8s-app app.kubernetes.io/name app.kubernetes.io/component "
  .. "app.kubernetes.io/instance io.kompose.service com.docker.compose.service")
local POD_LABEL = "statefulset.kubernetes.io/pod-name"

local function append(list, more) return table.move(more, 1, #more, #list + 1, list) end

local function lasting_services()
  local list = {}
  for i, service in ipairs(core.services() or {}) do
    service.labels = core.labels(i)
    if not (service.once or service.suite) then list[#list + 1] = service end
  end
  return list
end

local function what_exists()
  local parts = {}
  for i, service in ipairs(lasting_services()) do
    local labels = {}
    for key, value in pairs(service.labels) do labels[#labels + 1] = key .. "=" .. value end
    parts[i] = service.name .. (labels[1] and " (" .. table.concat(labels, ", ") .. ")" or "")
  end
  return parts[1] and "The services are: " .. table.concat(parts, ", ") or "The target has no services"
end

local function refuse_unmatched(field, term)
  field:refuse("%s matches no node; use --set map=%s:WHO, where WHO is %s, or a role such as leader. %s", term, term,
    core.services() and "a service" or "all, a number", what_exists())
end

-- Returns the nodes that have the label with this value, or with any value if that is nil.
local function labelled(key, value)
  local nodes = {}
  for _, service in ipairs(lasting_services()) do
    local own = service.labels[key]
    local by_name = core.contains(NAME_LABELS, key) and (value or service.name) == service.name
    if by_name or own and (value or own) == own then append(nodes, service.nodes) end
  end
  return nodes
end

-- Kubernetes numbers the pods of a StatefulSet from 0, so db-0 is the first node of db.
local function pod_named(name)
  if services.named(name) then return services.named(name).nodes end
  local set, ordinal = name:match("^(.+)%-(%d%d?)$")
  if set and not core.services() then return { tonumber(ordinal) + 1 } end
  return set and services.named(set) and { services.named(set).nodes[tonumber(ordinal) + 1] } or {}
end

-- Returns what a term stands for: a list of nodes, or nil for all; and perhaps a role. `matched` has the nodes that it
-- matches without the map. A role applies within these, so that app=etcd:leader means the leader of etcd.
local function resolve(field, term, matched)
  local value = field.file.map[term]
  if not value then return matched end
  field.file.mapped[term] = true
  if value == "all" then return nil end
  if core.contains(ROLES, value) then return matched[1] and core.services() and matched or nil, value end

  local name, role = value:match("^(.*)/(.*)$")
  local nodes = services.nodes_named(name or value)
  if not core.services() and value:find("^[1-9]%d?$") then nodes = { tonumber(value) } end
  if nodes and (not role or core.contains(ROLES, role)) then return nodes, role end
  field:refuse("%s is mapped to '%s'; expected all, a service, a node, or a role such as leader. %s", term, value,
    what_exists())
end

local Selection = {}
Selection.__index = Selection

-- The number of nodes is not known yet if the target has no services. `nodes` is then nil for all of them.
function selectors.all(field)
  return setmetatable({ field = field, nodes = core.services() and services.lasting_nodes() }, Selection)
end

function Selection:keep(nodes)
  self.has_terms = true
  self.nodes = self.nodes and core.without(self.nodes, core.without(self.nodes, nodes)) or nodes
end

-- Keeps the nodes that match any of the terms PREFIX .. NAME. match(NAME) returns those of one term.
function Selection:any_of(field, prefix, names, match)
  local union, has_all = {}, false
  for _, name in ipairs(names) do
    local nodes, role = resolve(field, prefix .. name, match(name))
    if role and (#names > 1 or (self.role or role) ~= role) then
      field:refuse("%s is mapped to a role, so it cannot have alternatives or a second role", prefix .. name)
    end
    if nodes and not nodes[1] then field:note("%s matches no node", prefix .. name) end
    self.role, has_all = role or self.role, has_all or not nodes
    append(union, nodes or {})
  end
  if has_all or not names[1] then return end
  if not union[1] then refuse_unmatched(field, prefix .. names[1]) end
  self:keep(union)
end

function Selection:pods(field, names) self:any_of(field, "", names, pod_named) end

local function match_label(key, value)
  return key == POD_LABEL and value and pod_named(value) or labelled(key, value)
end

-- Without values, the label only has to exist.
function Selection:label(field, key, values)
  if not values then return self:any_of(field, "", { key }, labelled) end
  self:any_of(field, key .. "=", values, function(value) return match_label(key, value) end)
end

function Selection:without_label(field, key, values)
  for _, value in ipairs(values or { false }) do
    local nodes, role = resolve(field, value and key .. "=" .. value or key, match_label(key, value))
    if role or not self.nodes then field:refuse("harrow can exclude only services; select the other nodes instead") end
    self.nodes = nodes and core.without(self.nodes, nodes) or {}
  end
end

function Selection:namespaces(field, names)
  for _, name in ipairs(names) do
    if field.file.map["namespace=" .. name] then return self:label(field, "namespace", names) end
  end
  if names[1] then field:note("all nodes count as part of each namespace") end
end

-- Returns the names of the services that consist of these nodes, or nil if one of them has further nodes.
local function whole_services(nodes)
  local names = {}
  for _, service in ipairs(lasting_services()) do
    local missing = #core.without(service.nodes, nodes)
    if missing > 0 and missing < #service.nodes then return nil end
    if missing == 0 then names[#names + 1] = service.name end
  end
  return names
end

-- Returns a Who.
function Selection:who()
  local nodes = self.nodes
  if nodes and not nodes[1] then self.field:refuse("no node matches all of these terms. %s", what_exists()) end
  if not nodes or core.services() and #nodes == #services.lasting_nodes() then
    if not (self.role and services.is_unclear(self.role)) then return self.role or "all" end
    if not self.has_terms then
      self.field:refuse("harrow cannot tell which service the role %s refers to; %s, add a label of the members to the "
        .. "selector, or map it to SERVICE/%s. %s", self.role, services.leader_advice, self.role, what_exists())
    end
  end

  local service = services.of_node(nodes[1])
  if service and core.names(service.nodes) == core.names(nodes) then
    return { service = service.name, who = self.role }
  end
  if self.role then
    local names = service and whole_services(nodes)
    if not names then self.field:refuse("the role %s needs all nodes of each service that it applies to", self.role) end
    return { service = names, who = self.role }
  end
  return service and core.words(core.names(nodes)) or nodes
end

-- Returns "db" for db.shop.svc.cluster.local, "db-0" for db-0.db.shop.svc, and any other name as it is.
function selectors.short_host(name) return name:match("^([^.]+)%..+%.svc%f[^%w]") or name end

-- Returns the Who of host names or addresses.
function selectors.hosts(field, hosts)
  local selection, names = selectors.all(field), {}
  for i, host in ipairs(hosts) do
    names[i] = field.file.map[host] and host or selectors.short_host(host)
    if not (field.file.map[names[i]] or pod_named(names[i])[1]) then
      field:refuse("nodes reach no outside host; add a service for %s, and use --set map=%s:SERVICE", host, host)
    end
  end
  selection:pods(field, names)
  return selection:who()
end

-- Returns the patterns of a DNS fault, or nil for all names. A name in the cluster also stands for its service.
function selectors.dns_names(patterns)
  local names = append({}, patterns)
  for _, pattern in ipairs(patterns) do
    local first = pattern:match("^([^.]+)%..*%*$") -- db.* matches the full name of db
    local short = services.named(first) and first or selectors.short_host(pattern)
    if not core.contains(names, short) then names[#names + 1] = short end
  end
  return names[1] and names
end

return selectors
