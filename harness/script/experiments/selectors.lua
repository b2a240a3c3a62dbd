-- Turns the selectors of pods into selections of nodes. A selection begins with all nodes, and each term narrows it.
-- Labels are fixed, so that happens now. Only a role, such as "leader", is left for the time when the fault starts.
local core = ...
local services = core.import("nemesis/services.lua")
local selectors = {}

local ROLES = core.words "leader leaders follower followers minority majority"
local OTHER_ROLES = { leader = "followers", leaders = "followers", followers = "leader" } -- what excluding one leaves
-- These labels also match a service by its name.
local NAME_LABELS = core.words("app name component service k8s-app app.kubernetes.io/name app.kubernetes.io/component "
  .. "app.kubernetes.io/instance io.kompose.service com.docker.compose.service")
local POD_LABEL, INDEX_LABEL = "statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index"
local WORKLOAD_LABEL = "harrow/workload" -- the name of a workload that is too long for a service

local function append(list, more) return table.move(more, 1, #more, #list + 1, list) end

local function lasting_services()
  local list = {}
  for i, service in ipairs(core.services() or {}) do
    service.labels, service.namespace, service.from_zero = core.labels(i)
    service.workload = service.labels[WORKLOAD_LABEL] or service.name
    if not (service.once or service.suite) then list[#list + 1] = service end
  end
  return list
end

-- Returns the nodes of the services that pass the test.
local function nodes_where(test)
  local nodes = {}
  for _, service in ipairs(lasting_services()) do
    if test(service) then append(nodes, service.nodes) end
  end
  return nodes
end

-- Whether the services describe pods, so that their labels are the ones that an experiment means.
local function has_pods() return nodes_where(function(s) return s.namespace or s.from_zero end)[1] ~= nil end

local function has_namespaces() return nodes_where(function(service) return service.namespace end)[1] ~= nil end

local LISTING_MAX = 300 -- bytes; a Helm chart gives each pod many labels

-- A long list has only the labels that the file asks for.
local function what_exists(file, only_asked)
  local parts = {}
  for i, service in ipairs(lasting_services()) do
    local labels = { service.namespace and "namespace=" .. service.namespace }
    for key, value in pairs(service.labels) do
      if not only_asked or file.asked_labels[key] then labels[#labels + 1] = key .. "=" .. value end
    end
    parts[i] = service.name .. (labels[1] and " (" .. table.concat(labels, ", ") .. ")" or "")
  end
  local text = parts[1] and "The services are: " .. table.concat(parts, ", ") or "The target has no services"
  if services.suite_nodes()[1] then
    text = text .. ". The suite is a client: a fault without a target hits its links"
  end
  return #text > LISTING_MAX and not only_asked and what_exists(file, true) or text
end

-- Adds to the file what the selectors record. `map` is the option of experiment().
function selectors.prepare(file, map)
  file.map, file.mapped, file.unmatched, file.asked_labels, file.pods, file.pod_of_node = map, {}, {}, {}, {}, {}
end

-- Records a problem that an entry of the map for this term would solve.
local function needs_map(field, term, ...)
  field:problem(...)
  if not core.contains(field.file.unmatched, term) then table.insert(field.file.unmatched, term) end
end

-- Returns one piece of advice for all problems with the file's selectors, or nil.
function selectors.advice(file)
  if not file.unmatched[1] then return file.lists_services and what_exists(file) or nil end
  return ("use --set map=%s:WHO, where WHO is all, %s, or a role such as leader. %s")
    :format(table.concat(file.unmatched, ":WHO,"), core.services() and "a service, a node" or "a number",
      what_exists(file))
end

local function refuse_with_services(field, ...)
  field.file.lists_services = true
  field:refuse(...)
end

-- Returns the nodes that have the label with this value, or with any value if that is nil. For real pods, the name of
-- a service is only a last resort, and never one for excluding it. The labels of manifests are complete.
local function labelled(key, value, excludes)
  local function has_label(s) return s.labels[key] and (value or s.labels[key]) == s.labels[key] end
  local function has_name(s) return not s.pod and core.contains(NAME_LABELS, key) and (value or s.name) == s.name end
  if not has_pods() then return nodes_where(function(service) return has_label(service) or has_name(service) end) end

  local nodes = nodes_where(has_label)
  if nodes[1] or excludes or not value then return nodes end
  return nodes_where(function(service) return not service.labels[key] and has_name(service) end)
end

local function workload_named(name)
  return nodes_where(function(service) return service.name == name or service.workload == name end)
end

-- Returns the nodes with this index in the services that pass the test, or in a target without services. Kubernetes
-- numbers the pods of a StatefulSet from 0.
local function pods_at(index, test)
  if not core.services() then return { index + 1 } end
  local nodes = {}
  for _, service in ipairs(lasting_services()) do
    if test(service) then nodes[#nodes + 1] = service.nodes[index + 1] end
  end
  return nodes
end

local function pod_named(name)
  local nodes, set, index = workload_named(name), name:match("^(.+)%-(%d%d?)$")
  if nodes[1] or not set then return nodes end
  return pods_at(tonumber(index), function(service) return service.name == set or service.workload == set end)
end

local function is_stateful(service) return service.from_zero end

local function match_label(key, value, excludes)
  if key == POD_LABEL and value then return pod_named(value) end
  local nodes = labelled(key, value, excludes)
  if nodes[1] or key ~= POD_LABEL and key ~= INDEX_LABEL then return nodes end
  if not value then return nodes_where(is_stateful) end
  return value:find("^%d%d?$") and pods_at(tonumber(value), is_stateful) or {}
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
  field.file.lists_services = true
  field:problem("%s is mapped to '%s'; expected all, a service, a node, or a role such as leader", term, value)
end

local Selection = {}
Selection.__index = Selection

-- The number of nodes is not known yet if the target has no services. `nodes` is then nil for all of them.
function selectors.all(field)
  return setmetatable({ field = field, nodes = core.services() and services.lasting_nodes() }, Selection)
end

local function common(nodes, others) return core.without(nodes, core.without(nodes, others)) end

function Selection:keep(nodes)
  self.has_terms = true
  self.nodes = self.nodes and common(self.nodes, nodes) or nodes
end

-- Two pods that are one node would weaken the experiment: meta-0 and data-0 are both node 1 without services. Where
-- they are in different lists, or the user has mapped both, that may be meant. `listed` has the pods of this list.
local function record_pod(field, name, node, listed)
  local file = field.file
  local other = listed[node] or file.pod_of_node[node] or name
  local text = ("%s and %s are the same node"):format(other, name)
  if other ~= name and listed[node] and not (file.map[name] and file.map[other]) then
    needs_map(field, file.map[name] and other or name, "%s", text)
  elseif other ~= name then
    field:note("%s", text)
  end
  listed[node], file.pod_of_node[node] = name, name
  if not core.services() then file.pods[name] = node end
end

-- Keeps the nodes that match any of the terms PREFIX .. NAME. match(NAME, i) returns those of one term. With `kind`,
-- each name must match, because it names a "pod", a "workload" or a "host".
function Selection:any_of(field, prefix, names, match, kind)
  local union, unmatched, listed, has_all = {}, {}, {}, false
  for i, name in ipairs(names) do
    local nodes, role = resolve(field, prefix .. name, match(name, i))
    if role and (#names > 1 or (self.role or role) ~= role) then
      field:refuse("%s is mapped to a role, so it cannot have alternatives or a second role", prefix .. name)
    end
    if nodes and not nodes[1] then unmatched[#unmatched + 1] = prefix .. name end
    if kind == "pod" and nodes and #nodes == 1 and not role then record_pod(field, prefix .. name, nodes[1], listed) end
    self.role, has_all = role or self.role, has_all or not nodes
    append(union, nodes or {})
  end

  for _, term in ipairs(unmatched) do
    if kind or #unmatched == #names then needs_map(field, term, "%s matches no node", term) end
    field:note("%s matches no node", term)
  end
  if union[1] and not has_all then self:keep(union) end
end

-- A service without a namespace is installed wherever the user chooses.
local function in_namespace(name)
  return nodes_where(function(service) return (service.namespace or name) == name end)
end

-- Keeps the pods, workloads or hosts with these names. `namespaces` has the namespace of each, where that is known.
function Selection:named(field, kind, names, namespaces)
  local namespace_of = {}
  for i, name in ipairs(namespaces and not has_namespaces() and names or {}) do
    if (namespace_of[name] or namespaces[i]) ~= namespaces[i] then
      field:problem("%s is in two namespaces, but the services have none", name)
    end
    namespace_of[name] = namespaces[i]
  end

  self:any_of(field, "", names, function(name, i)
    local nodes, namespace = (kind == "workload" and workload_named or pod_named)(name), namespaces and namespaces[i]
    if not (namespace and core.services()) then return nodes end
    return common(nodes, resolve(field, "namespace=" .. namespace, in_namespace(namespace)) or nodes)
  end, kind)
end

-- Without values, the label only has to exist.
function Selection:label(field, key, values)
  field.file.asked_labels[key] = true
  if not values then return self:any_of(field, "", { key }, function() return match_label(key) end) end
  self:any_of(field, key .. "=", values, function(value) return match_label(key, value) end, key == POD_LABEL and "pod")
end

function Selection:without_label(field, key, values)
  for _, value in ipairs(values or { false }) do
    local nodes, role = resolve(field, value and key .. "=" .. value or key, match_label(key, value, true))
    if OTHER_ROLES[role] and not self.role then
      self.role = OTHER_ROLES[role]
      if nodes then self:keep(nodes) end
    elseif role or not self.nodes then
      field:refuse("harrow can exclude only services, the leader or the followers; select the other nodes instead")
    else
      self.nodes = nodes and core.without(self.nodes, nodes) or {}
    end
  end
end

-- Without names, both tools take the namespace of the experiment itself.
function Selection:namespaces(field, names)
  local own = field.file.namespace
  if not names[1] and has_namespaces() and own.given then field, names = own, { own:text() } end
  local is_mapped = false
  for _, name in ipairs(names) do is_mapped = is_mapped or field.file.map["namespace=" .. name] end
  if not has_namespaces() then
    if is_mapped then return self:label(field, "namespace", names) end
    return names[1] and field:note("all nodes count as part of each namespace")
  end

  local had_terms = self.has_terms
  self:any_of(field, "namespace=", names, in_namespace)
  self.has_terms = had_terms or is_mapped -- a namespace does not say whose leader is meant
end

-- Services do not have a kind of workload, but only those of a StatefulSet count their pods from 0.
function Selection:workload_kind(field, kind)
  if kind == "" or not has_pods() then return end
  local nodes = common(self.nodes, nodes_where(function(s) return s.from_zero == (kind:lower() == "statefulset") end))
  if not nodes[1] then return field:note("harrow takes the pods whatever the kind of their workload is") end
  self.nodes = nodes
end

-- Returns the selection of the nodes that are in any of these.
function selectors.union(field, list)
  if not list[2] then return list[1] end
  local union, nodes = selectors.all(field), {}
  for _, selection in ipairs(list) do
    if selection.role then field:refuse("a term is mapped to a role, so it cannot have alternatives") end
    if not selection.nodes then return union end
    append(nodes, core.without(selection.nodes, nodes))
  end
  union:keep(nodes)
  return union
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
  if nodes and not nodes[1] then refuse_with_services(self.field, "no node matches all of these terms") end
  if not nodes or core.services() and #nodes == #services.lasting_nodes() then
    if not (self.role and services.is_unclear(self.role)) then return self.role or "all" end
    if not self.has_terms then
      refuse_with_services(self.field, "harrow cannot tell which service the role %s refers to; %s, add a label of the "
        .. "members to the selector, or map it to SERVICE/%s", self.role, services.leader_advice, self.role)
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
  for _, host in ipairs(hosts) do
    local name = field.file.map[host] and host or selectors.short_host(host)
    if field.file.map[name] or pod_named(name)[1] then
      names[#names + 1] = name
    else
      needs_map(field, host, "nodes reach no outside host; add a service that stands for it")
    end
  end
  selection:named(field, "host", names)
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
