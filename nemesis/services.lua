-- The names of services and of their nodes, and the leader of each service. cluster.lua selects nodes with these.
local core = ...
local services = {}

-- Returns the service of that name, or nil.
function services.named(name)
  for _, service in ipairs(core.services() or {}) do
    if service.name == name then return service end
  end
end

function services.of_node(node)
  for _, service in ipairs(core.services() or {}) do
    if core.contains(service.nodes, node) then return service end
  end
end

-- Returns the nodes that the name of a service or of a node stands for, or nil.
function services.nodes_named(name)
  for _, service in ipairs(core.services() or {}) do
    if service.name == name then return service.nodes end
    for _, node in ipairs(service.nodes) do
      if core.names { node } == name then return { node } end
    end
  end
end

-- For messages: the services that can be selected, and with `with_nodes` also their nodes.
function services.names(with_nodes)
  local names = {}
  for _, service in ipairs(core.services() or {}) do
    if not service.once then
      names[#names + 1] = service.name
      for _, node in ipairs(with_nodes and #service.nodes > 1 and service.nodes or {}) do
        names[#names + 1] = core.names { node }
      end
    end
  end
  return names
end

function services.refuse_one_shot(node)
  local service = services.of_node(node)
  if service and service.once then
    core.fail("the service " .. service.name .. " runs once, before the faults begin, so it cannot be selected")
  end
end

-- The nodes of all services but one-shot jobs and suites.
function services.lasting_nodes()
  local nodes = {}
  for _, service in ipairs(core.services()) do
    if not (service.once or service.suite) then table.move(service.nodes, 1, #service.nodes, #nodes + 1, nodes) end
  end
  return nodes
end

-- The nodes of the services that are suites. Their requests are those of the clients.
function services.suite_nodes()
  local nodes = {}
  for _, service in ipairs(core.services() or {}) do
    if service.suite then table.move(service.nodes, 1, #service.nodes, #nodes + 1, nodes) end
  end
  return nodes
end

-- Returns a list of services as one service, whose nodes share a leader and a majority.
function services.join(list)
  if not list[2] then return list[1] end
  local joined, names = { nodes = {} }, {}
  for i, service in ipairs(list) do
    local new = core.without(service.nodes, joined.nodes)
    table.move(new, 1, #new, #joined.nodes + 1, joined.nodes)
    names[i] = service.name
    joined.has_leader = joined.has_leader or service.has_leader
    joined.has_shards = joined.has_shards or service.has_shards
  end
  joined.name = table.concat(names, ", ")
  table.sort(joined.nodes)
  return joined
end

-- Returns the service that a plain "leader" or "majority" refers to, and a list of the others. It is one with several
-- nodes if there is any, and of those one that can name its leader. Members that are separate services count as one
-- such service. Of equal ones it is the last, which is nearest to the clients.
function services.main()
  local candidates, members = {}, {}
  for _, service in ipairs(core.services()) do
    if not (service.once or service.suite) then table.insert(service.is_member and members or candidates, service) end
  end
  if members[1] then table.insert(candidates, 1, services.join(members)) end

  local main, best = nil, 0
  for _, service in ipairs(candidates) do
    local rank = (#service.nodes > 1 and 2 or 0) + (service.has_leader and 1 or 0)
    if rank >= best then main, best = service, rank end
  end
  if not main then core.fail("all services run only once, so no node can be selected") end
  return main, core.without(candidates, { main })
end

services.leader_advice = "give each member `leader` or `status` (harrow help service-selectors)"

-- Whether a role such as "leader" could just as well mean other nodes than those of the main service. Unless that names
-- a leader, any other service with several nodes could be the cluster, and so could any two services with one node. A
-- single node has no followers, but it may be the leader that is meant. A majority needs no leader, so it is always
-- one of the main service.
function services.is_unclear(role)
  if not core.services() or role == "majority" or role == "minority" then return false end
  local main, others = services.main()
  if main.has_leader or not others[1] then return false end
  return #main.nodes == 1 or #others > 1 or #others[1].nodes > 1
    or others[1].has_leader and (role == "leader" or role == "leaders")
end

function services.explain_unclear(role)
  return ('harrow cannot tell which service "%s" refers to; %s, or write { service = NAME, who = "%s" }')
    :format(role, services.leader_advice, role)
end

local STOP_GRACE = 10 -- seconds, as in Docker

-- Returns the seconds that these nodes get to shut down, unless a fault says otherwise.
function services.stop_grace(nodes)
  local longest = 0
  for _, node in ipairs(nodes) do
    local stated = (services.of_node(node) or {}).stop_grace or 0
    longest = math.max(longest, stated > 0 and stated or STOP_GRACE)
  end
  return longest
end

-- Returns the live leaders of a service, and its live nodes that have no roles. A deposed leader may not know it yet,
-- so only those of the highest term count, unless the service has shards.
function services.leaders(service)
  local leaders, peers, highest = {}, {}, 0
  for _, node in ipairs(service.nodes) do
    local status = core.status(node)
    local term = service.has_shards and 0 or status.term
    if status.role == "leader" and term > highest then leaders, highest = {}, term end
    if status.role == "leader" and term == highest then leaders[#leaders + 1] = node end
    if status.up and (status.role == "peer" or not service.has_leader) then peers[#peers + 1] = node end
  end
  return leaders, peers
end

-- Describes a cut between two lists of nodes. The name of a service stands for all its nodes on the far side.
function services.describe_cut(inside, outside)
  local parts = {}
  for _, service in ipairs(core.services()) do
    local missing = core.without(service.nodes, outside)
    if #missing < #service.nodes then
      parts[#parts + 1] = #missing == 0 and service.name or core.names(core.without(service.nodes, missing))
    end
  end
  if #core.without(outside, services.lasting_nodes()) > 0 then parts[#parts + 1] = "clients" end
  return core.names(inside) .. " cut off from " .. table.concat(parts, " ")
end

return services
