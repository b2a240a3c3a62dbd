-- The part of the cluster object that reports the state of the nodes and selects them. cluster.lua adds the faults.
-- Nodes are numbered from 1 and printed as n1, n2, ..., or named after their services.
local core = ...
local args = core.import("nemesis/arguments.lua")
local services = core.import("nemesis/services.lua")

local names, contains = core.names, core.contains
local type, number_type = type, math.type

--| @type Cluster [faults/cluster-state]
--| The object that a nemesis receives. It reports the state of the nodes, and starts and ends faults.
--| @field Cluster.nodes integer[] = present
--| The numbers of the current members.
--| @field Cluster.size integer = present
--| The number of members.
--| @field Cluster.majority integer = present
--| The size of the smallest majority of the voters: 3 of 5.
--| @field Cluster.minority integer = present
--| The size of the largest minority of the voters: 2 of 5.
--| @field Cluster.leaderless boolean
--| True once `cluster:leader()` has returned a random node because the target has no leaders.
--| @field Cluster.regions string[] = present
--| The names of the scenario's [regions](scenarios.md#regions).
--| @field Cluster.clients integer[] = present
--| The numbers that stand for the clients in the `links` of `cluster:inject`: one for each region, or one for all
--| clients.
--| @field Cluster.there integer
--| The node that the selector `"there"` currently means, or nil.
local Cluster = { __name = "cluster" }
Cluster.__index = Cluster

local places -- how many nodes there can be; the numbers after them are the endpoints of the clients
local founders -- how many nodes there are at the start
local objects = {} -- the cluster object of each nemesis
local orphans = {} -- those whose nemesis has ended with active faults, and whose slot was used again
local changing = false -- whether the members can differ from the places
local has_services = false

local function all_places()
  local ids = {}
  for id = 1, places do ids[id] = id end
  return ids
end

-- From now on, nodes, size, majority and minority of all cluster objects are computed whenever they are read.
local function follow_members()
  changing = true
  for _, object in ipairs(objects) do
    object.nodes, object.size, object.majority, object.minority = nil, nil, nil, nil
  end
  setmetatable(Cluster, { __index = core.import("nemesis/members.lua").field })
end

local function add_spares(count)
  places = places + count
  follow_members()
end

local function set_nodes(cluster, nodes)
  cluster.nodes, cluster.size, cluster.majority, cluster.minority = nodes, #nodes, core.majority(#nodes)
  return cluster
end

-- Returns an object that selects nodes as if the service were the whole cluster. `is_main` says that the scenario
-- has named no service.
local function within(cluster, service, is_main)
  cluster.views = cluster.views or {}
  local key = is_main or service.name
  local view = cluster.views[key] or setmetatable(
    set_nodes({ scope = service, is_main = is_main, region_nodes = {}, regions = {} }, service.nodes), Cluster)
  if view.there ~= cluster.there then view.there, view.some_peers = cluster.there, nil end
  cluster.views[key] = view
  return view
end

-- The nodes that share a leader and a majority: all of them, or those of one service.
local function group_of(cluster)
  return has_services and not cluster.scope and within(cluster, services.main(), true) or cluster
end

-- regions: a list of { name, nodes }. clients: the endpoints of the clients, one for each region or one for all.
local function new(nodes, drift_ppm, regions, spares, slot)
  places, founders = nodes, nodes - spares
  if spares > 0 and not changing then follow_members() end
  has_services = core.services() ~= nil
  local self = { clients = { nodes + 1 }, active = {} }
  if not changing then set_nodes(self, has_services and services.lasting_nodes() or all_places()) end
  if objects[slot] and objects[slot].active[1] then orphans[#orphans + 1] = objects[slot] end
  objects[slot] = self
  self.clock_drift_ppm = drift_ppm
  self.region_nodes, self.region_clients, self.regions = {}, {}, {}
  for i, region in ipairs(regions) do
    self.regions[i], self.region_nodes[region.name] = region.name, region.nodes
    self.clients[i], self.region_clients[region.name] = nodes + i, nodes + i
  end
  return setmetatable(self, Cluster)
end

-- The members and the nodes that may become or have been members.
local function everyone(cluster)
  return changing and all_places() or cluster.nodes
end

-- For links: returns `nodes`, which `who` has selected; "all" and "followers" also get the places that are no members.
local function widen(cluster, who, nodes)
  if not changing or who ~= "all" and who ~= "followers" then return nodes end
  return core.without(all_places(), core.without(cluster.nodes, nodes))
end

local function voters(cluster)
  return changing and core.members().voters or cluster.nodes
end

-- If the target has no leaders, a random live node stands in for the leader, and the run's log says so. The time
-- selects it: a draw would shift the later draws of the nemesis, so that its faults would differ from other targets'.
local function stand_in(cluster, peers)
  if #peers == 0 then return nil end
  if not cluster.leaderless then
    print((cluster.scope and cluster.scope.name .. " names" or "this target has")
      .. " no leader; harrow uses a random node instead")
  end
  cluster.leaderless = true
  return peers[math.floor(now() * 1e6) * 2654435761 // 65536 % #peers + 1]
end

-- Returns the live leader or nil; of several leaders, a random one. For a target without leaders, a random live node.
-- The second result is true if that node stands in for a leader which may exist, but which harrow cannot know.
local function find_leader(cluster)
  if has_services then
    local group = group_of(cluster)
    local leaders, peers = services.leaders(group.scope)
    if leaders[2] and not group.scope.has_shards then
      core.fallback("claimed to lead at the same time, so harrow took the first", leaders)
    end
    if leaders[1] then return group.scope.has_shards and choose(leaders) or leaders[1] end
    return stand_in(group, peers), #peers > 0 and group.size > 1
  end
  local several = core.leaders()
  if several then return several[1] and choose(several) end
  return core.leader() or stand_in(cluster, core.peers())
end

local function await_leader(cluster, timeout)
  local deadline = now() + timeout
  local leader, is_guess = find_leader(cluster)
  while not leader and now() < deadline do
    sleep(0.01)
    leader, is_guess = find_leader(cluster)
  end
  return leader, is_guess
end

-- Whether nodes are up, but none of them tells its role. The system may then have no leader to wait for.
local function shows_no_roles(cluster)
  if core.reports_roles(cluster.nodes) then return false end
  for _, node in ipairs(cluster.nodes) do
    if core.status(node).up then return true end
  end
  return false
end

local function why_no_leader(group)
  if group.scope and not group.scope.has_leader then
    return "harrow knows no leader of " .. group.scope.name .. "; " .. services.leader_advice
  elseif core.hides_roles() then
    return "harrow knows no leader; add `leader` or `status` to the target file, or shape = { leaders = \"none\" }"
  elseif group.scope and not core.reports_roles(group.nodes) then
    return "no node reported its role; check that the `leader` or `status` of " .. group.scope.name .. " works"
  elseif not core.reports_roles(group.nodes) then
    return "no node reported its role; a target file reports it with `leader` or `status`, and a node program with "
      .. "the setting leader_sends"
  end
  return (group.scope and group.scope.name .. " had" or "there was") .. " no leader for 5 s"
end

local by_default = {} -- the coroutines that are selecting a role which the scenario has not asked for

-- Returns the nodes of which one must lead at some time in the run, or else the selection has tested nothing.
local function must_have_leader(group) return not by_default[coroutine.running()] and group.nodes end

-- Tells the result that these nodes got a role although harrow knew no leader.
local function report_no_leader(cluster, role, nodes, is_default)
  local group = group_of(cluster)
  core.fallback(('taken as "%s", because %s'):format(role, why_no_leader(group)), nodes, "no leader",
    not is_default and must_have_leader(group))
end

-- Tells the result what harrow has guessed in giving these nodes a role, and returns them. Each selection by role ends
-- here. A random node of the right cluster still tests that cluster, but a node of another service tests nothing.
local function report_role(cluster, role, nodes, is_guess)
  if not (is_guess or has_services) or not nodes[1] then return nodes end
  local group = group_of(cluster)
  if group.is_main and services.is_unclear(role) then
    core.fallback(('taken as "%s", but %s'):format(role, services.explain_unclear(role)), nodes, "blind")
  elseif is_guess then
    report_no_leader(group, role, nodes)
  elseif group.is_main then
    for _, other in ipairs(select(2, services.main())) do
      if other.has_leader or not group.scope.has_leader then
        core.fallback(('"%s" referred to %s; to mean another service, write { service = NAME, who = "%s" }')
          :format(role, group.scope.name, role))
      end
    end
  end
  return nodes
end

local function report_leader(cluster, leader, is_guess)
  if is_guess or has_services then report_role(cluster, "leader", { leader }, is_guess) end
  return args.note_if_missed(leader)
end

-- Returns the leaders of a system with shards, or nil for another system.
local function shard_leaders(cluster)
  if not has_services then return core.leaders() end
  local service = group_of(cluster).scope
  return service.has_shards and services.leaders(service) or nil
end

local function did_you_mean(typed, known)
  local nearest = core.nearest(tostring(typed), known)
  return nearest and "; did you mean '" .. nearest .. "'?" or ""
end

-- `name` can also be a list of names, of services that form one cluster.
local function service_named(name)
  if type(name) == "table" and name[1] then
    local list = {}
    for i, item in ipairs(name) do list[i] = service_named(tostring(item)) end
    return services.join(list)
  end
  local service = services.named(name)
  if not service then
    local known = services.names()
    core.fail("there is no service '" .. tostring(name) .. "'; "
      .. (known[1] and "the services are: " .. table.concat(known, ", ") or "this target has no services")
      .. did_you_mean(name, known))
  end
  services.refuse_one_shot(service.nodes[1])
  return service
end

--| @function Cluster:leader(service?) -> integer
--| Returns the number of the leader, or nil while there is none. On a target without leaders, it returns a random live
--| node.
--| @arg service string|string[] -- on a target with services, the service whose leader you want, or the services
--|   that form one cluster
--| @example if cluster:leader() == 1 then print("n1 leads") end
function Cluster:leader(service)
  local group = service and within(self, service_named(service)) or self
  return report_leader(group, find_leader(group))
end

--| @function Cluster:leaders() -> integer[]
--| Returns all current leaders. Only a system that splits its data into shards has more than one.
--| @example print(#cluster:leaders() .. " leaders")
function Cluster:leaders()
  local several = shard_leaders(self)
  if several then return report_role(self, "leaders", several) end
  local leader, is_guess = find_leader(self)
  return report_role(self, "leaders", { leader }, is_guess)
end

--| @function Cluster:await_leader(timeout?) -> integer
--| Waits until there is a leader, and returns its number. Returns nil after the timeout.
--| @arg timeout seconds = 30 -- the longest wait
--| @example expect("a leader is elected", cluster:await_leader(5) ~= nil)
function Cluster:await_leader(timeout)
  return report_leader(self, await_leader(self, timeout or 30))
end

--| @function Cluster:await(moment, who?, timeout?) -> integer
--| Waits until a node reaches a [moment](hunts.md#moments), and returns that node. The selector `"there"` then
--| means that node. Returns nil after the timeout.
--| @arg moment string -- a name that `harrow moments TARGET` lists, or a step such as `"before sync 2"`
--| @arg who Who = "all" -- the nodes to watch for the moment
--| @arg timeout seconds = no limit -- the longest wait
--| @example cluster:kill("leader")
--| cluster:await("a leader was elected")
--| cluster:during(process.pause("there"), 1)
function Cluster:await(moment, who, timeout)
  local node = core.await({ moment = moment, nodes = who and self:pick(who) or everyone(self) }, timeout)
  if node then self.there, self.some_peers = node, nil end
  return node
end

-- Also returns whether the leader may be among them. During an election, it cannot.
local function find_followers(cluster)
  local group, several = group_of(cluster), shard_leaders(cluster)
  if several and several[1] and #several < group.size then return group:without(several) end
  local leader, is_guess = find_leader(group)
  local is_election = not leader and core.reports_roles(group.nodes)
  if is_election then
    core.fallback("harrow took every node for a follower", nil, "election", must_have_leader(group))
  end
  return group:without(leader), is_guess or not (leader or is_election)
end

--| @function Cluster:followers() -> integer[]
--| Returns all nodes except the leaders. In a sharded system in which every node is a leader, it omits only the node
--| that `cluster:leader()` returns.
--| @example for _, node in ipairs(cluster:followers()) do cluster:during(process.kill(node), 0.5) end
function Cluster:followers()
  return report_role(self, "followers", find_followers(self))
end

--| @function Cluster:name(node) -> string
--| Returns the name of a node as results print it, such as `n2` or `app-1`.
--| @arg node integer -- the number of the node
--| @example print(cluster:name(2))
function Cluster:name(node)
  return names { node }
end

--| @function Cluster:kind(name) -> integer[]
--| Returns the nodes of one [kind](target-file.md#kinds-of-nodes).
--| @arg name string -- a kind that the target file defines
--| @example(own) cluster:kill(cluster:kind("meta"))
function Cluster:kind(name)
  local nodes, kinds = {}, {}
  for _, node in ipairs(self.nodes) do
    local kind = core.status(node).kind
    if kind and kind == name then nodes[#nodes + 1] = node end
    if kind ~= kinds[#kinds] then kinds[#kinds + 1] = kind end
  end
  if #nodes > 0 then return nodes end
  core.fail("there is no kind of node '" .. tostring(name) .. "'; "
    .. (kinds[1] and "the kinds are: " .. table.concat(kinds, ", ") or "this target has no kinds")
    .. did_you_mean(name, kinds))
end

--| @function Cluster:region(name) -> integer[]
--| Returns the members in a [region](scenarios.md#regions).
--| @arg name string -- the name of the region
--| @example for _, name in ipairs(cluster.regions) do print(name, #cluster:region(name)) end
function Cluster:region(name)
  local nodes = rawget(self.region_nodes, name)
  if not nodes then
    core.fail("there is no region '" .. tostring(name) .. "'; "
      .. (self.regions[1] and "the regions are: " .. table.concat(self.regions, ", ") or "the scenario has no regions")
      .. did_you_mean(name, self.regions))
  end
  return core.without(nodes, changing and core.without(nodes, self.nodes) or nil)
end

--| @function Cluster:random_node() -> integer
--| Returns a random member, which may be down.
--| @example cluster:during(process.pause(cluster:random_node()), 1)
function Cluster:random_node()
  return choose(self.nodes)
end

--| @type NodeState
--| What `cluster:status` returns.
--| @option up boolean = present -- whether the node is running
--| @option paused boolean = present -- whether the node is paused
--| @option stopping boolean -- true while the node shuts down, from its stop signal to its exit
--| @option backs_off boolean -- true while Kubernetes would not yet restart a container that a fault has stopped
--| @option dead boolean = present -- whether the node was destroyed
--| @option twin integer -- the slot of the node's twin, once it has had one
--| @option byzantine boolean -- true once the node has lied or had a twin
--| @option kind string -- the node's kind, if the target file defines kinds
--| @option role string -- for example `"leader"` or `"follower"`. It is nil if the node is down or no longer answers
--|   status requests
--| @option leader integer -- the node that this node believes to be the leader
--| @option term integer = present -- the node's current term
--| @option commit_index integer = present -- the index of the last log entry that the node knows to be committed
--| @option applied_index integer = present -- the index of the last entry that the node has applied
--| @option last_index integer = present -- the index of the last entry in the node's log

--| @function Cluster:status(node) -> NodeState
--| Returns the state of a node: `up`, `paused`, `dead`, `kind`, `role`, `leader`, `term`, `commit_index`,
--| `applied_index` and `last_index`. `role` is nil if the node is down or no longer answers status requests.
--| @arg node integer|string -- the number of the node, or its name on a target with services
--| @example expect("n2 applies entries", function() return cluster:status(2).applied_index > 0 end, 5)
function Cluster:status(node)
  if has_services and type(node) == "string" then
    local nodes = self:pick { node }
    if #nodes > 1 then core.fail("cluster:status: name one node of " .. node .. ": " .. names(nodes)) end
    node = nodes[1]
  end
  return core.status(node)
end

--| @function Cluster:without(who?) -> integer[] [faults/cluster-state]
--| Returns all members except the given ones.
--| @arg who Who = no node -- a node number or a list of numbers. Other selections work only on a target with services
--| @example cluster:during(process.pause(cluster:without(1)), 1)
function Cluster:without(who)
  if has_services and who and (type(who) ~= "table" or next(who)) then who = self:pick(who) end
  return core.without(self.nodes, who)
end

local function any_node(cluster)
  print("there was no leader for 5 s; harrow uses a random node instead")
  return cluster:random_node()
end

local function pick_leader(cluster, role)
  local leader, is_guess = await_leader(cluster, 5)
  if leader and role == "leaders" then return cluster:leaders() end
  return report_role(cluster, role, { leader or any_node(cluster) }, is_guess or not leader)
end

local function pick_voters(cluster, role, count)
  return report_role(cluster, role, subset(voters(cluster), count))
end

local function there(cluster)
  return cluster.there or core.fail("\"there\" means the node on which a moment happened, but no moment was " ..
    "awaited; add when = MOMENT or on = WHO, or call cluster:await. \"others\", \"peer\" and \"peers\" need it, too")
end

-- The cluster has shrunk to one node, which is no mistake of the scenario.
local function last_member(cluster, role)
  core.fallback(('taken as "%s", because it was the only member'):format(role), cluster.nodes)
  return cluster.nodes
end

local function peers_of_there(cluster)
  local others = core.without(cluster.nodes, there(cluster))
  if #others == 0 and not changing then core.too_few_nodes("a cluster of one node has no peers") end
  return #others > 0 and others or last_member(cluster, "peer")
end

--| @type Selector = "random"|"some"|"all"|"leader"|"leaders"|"follower"|"followers"|"minority"|"majority"
--| A word that [selects nodes](faults.md#choosing-nodes) by their role or at random.
--| @type RelativeSelector = "there"|"next"|"others"|"peer"|"peers"
--| A word that [selects nodes](faults.md#choosing-nodes) relative to the node of the last awaited moment.
--|
--| - `"there"` selects the node that reached the last awaited [moment](hunts.md#moments), or the node chosen by
--|   `every { on = ... }`.
--| - `"others"` selects all nodes except `"there"`.
--| - `"peer"` selects one node of `"others"`.
--| - `"peers"` selects a random subset of `"others"`, which stays the same until `"there"` is chosen again.
--| - `"next"` selects the node whose number follows that of `"there"`, or a random node if `"there"` has not been
--|   chosen yet.
--|
--| Each round of `every` stores the node that `on` selects as `"there"`, so a fault of `"there"` hits that node. With
--| `on = "next"`, the next round continues from it.
--| @type GroupSelector
--| Selects nodes of one service or of one kind.
--| @option service string|string[] -- the name of a service, or the names of services that form one cluster
--| @option who Selector|RelativeSelector = "all" -- with `service`: which of its nodes
--| @option kind string -- a kind of node that the target file defines
--| @option count integer|"all" = all of a service, or one of a kind -- how many of these nodes to take at random
--| @type Who = integer|Selector|RelativeSelector|string|(integer|string)[]|GroupSelector|(fun(cluster: Cluster): any)
--| A [selection of nodes](faults.md#choosing-nodes): a number, a list, a word such as `"leader"`, the name of a service
--| or of one of its nodes, or a function that returns a selection. A fault evaluates it each time it starts.
--|
--| If you pass nil as `who`, the fault uses its default. This can happen by accident: while there is no leader,
--| `cluster:isolate(cluster:leader())` isolates a random node, with a warning. Write `cluster:isolate("leader")`
--| instead, which waits for a leader.
local selectors = {
  random = function(cluster) return { cluster:random_node() } end,
  leader = function(cluster) return pick_leader(cluster, "leader") end,
  leaders = function(cluster) return pick_leader(cluster, "leaders") end,
  follower = function(cluster)
    local followers, is_guess = find_followers(cluster)
    return report_role(cluster, "follower", { choose(followers) }, is_guess)
  end,
  followers = function(cluster) return cluster:followers() end,
  minority = function(cluster) return pick_voters(cluster, "minority", math.max(1, cluster.minority)) end,
  majority = function(cluster) return pick_voters(cluster, "majority", cluster.majority) end,
  some = function(cluster) return subset(cluster.nodes) end,
  all = function(cluster) return cluster.nodes end,
  there = function(cluster) return { there(cluster) } end,
  next = function(cluster) -- with every { on = "next" }, the nodes take turns
    for i, node in ipairs(cluster.nodes) do
      if node == cluster.there then return { cluster.nodes[i % cluster.size + 1] } end
    end
    return { cluster:random_node() }
  end,
  others = peers_of_there,
  peer = function(cluster) return { choose(peers_of_there(cluster)) } end,
  peers = function(cluster) -- the same for all faults, until "there" is chosen again
    cluster.some_peers = cluster.some_peers or subset(peers_of_there(cluster))
    return cluster.some_peers
  end,
}

-- With services, these select within one of them.
local of_group = { leader = true, leaders = true, follower = true, followers = true, minority = true, majority = true }

local function is_count(value) return value == "all" or number_type(value) == "integer" and value >= 1 end

-- Returns the nodes of a service, or the node, of that name.
local function nodes_named(name)
  local nodes = services.nodes_named(name)
  if not nodes then
    local known = services.names(true)
    core.fail("there is no service or node '" .. name .. "'; there are: " .. table.concat(known, ", ")
      .. did_you_mean(name, known))
  end
  services.refuse_one_shot(nodes[1])
  return nodes
end

local function check_service_selection(who)
  local service = service_named(who.service)
  local size = #service.nodes
  for key, value in pairs(who) do
    if not (key == "service" or key == "who" and selectors[value] or key == "count" and is_count(value)) then
      core.fail('select nodes of a service as in { service = "etcd", who = "leader" } or { service = "etcd", '
        .. "count = 2 }, not with " .. tostring(key) .. " = " .. tostring(value))
    end
  end
  if who.who == "there" then core.fail('"there" is one node of any service; write it without { service = ... }') end
  if number_type(who.count) and who.count > size then
    core.fail("cannot select " .. who.count .. " nodes of the service " .. service.name .. ", which has " .. size)
  end
  return who
end

-- Checks the form of a selection of nodes, and returns it. It needs no cluster, so the functions that make faults can
-- report a mistake at the scenario's line.
local function check_who(who)
  if of_group[who] and core.loads_own() and services.is_unclear(who) then core.fail(services.explain_unclear(who)) end
  -- the common case
  if who == nil or selectors[who] or (number_type(who) == "integer" and who > 0) then return who end
  args.refuse_cluster(who)
  if type(who) == "table" and who.service ~= nil then return check_service_selection(who) end
  if type(who) == "string" and not services.nodes_named(who) then
    local number = who:match("^n?(%d+)$")
    if number then core.fail("nodes are numbers; write " .. number .. ", not '" .. who .. "'") end
    local known = { "leader", "follower", "followers", "leaders", "random", "minority", "majority", "some", "all",
      "there", "others", "peer", "peers", "next", table.unpack(services.names(true)) }
    core.fail("unknown selection of nodes '" .. who .. "'; use a number, a list, or one of: "
      .. table.concat(known, ", ") .. did_you_mean(who, known))
  end
  if type(who) == "table" and who.kind ~= nil then
    for key, value in pairs(who) do
      if key ~= "kind" and not (key == "count" and is_count(value)) then
        core.fail("select nodes of a kind as in { kind = \"meta\", count = 2 }; count is a number from 1, or \"all\"")
      end
    end
    return who
  end
  if type(who) == "table" and next(who) ~= nil and who[1] == nil then
    if type(next(who)) == "number" then core.fail("the list of nodes begins with nil; " .. core.nil_hint) end
    core.fail("the first argument must select nodes, as in disk.power_loss(\"leader\", { keep = 0 })")
  end
  if type(who) ~= "function" then
    local list = type(who) == "table" and who or { who }
    for i, node in ipairs(list) do
      if list[i + 1] == nil and list[i + 2] then core.warn_of_nil("harrow ignores the nodes after nil in a list") end
      if type(node) == "string" and core.services() then
        nodes_named(node)
      elseif type(node) == "string" then
        core.fail("a list of nodes contains numbers only; write '" .. node .. "' without braces")
      elseif number_type(node) ~= "integer" or node < 1 then
        core.fail("there is no node " .. tostring(node) .. "; nodes are numbered from 1")
      end
    end
  end
  return who
end

-- Returns a selection for a fault that prefers this role, but is also right on any other node.
local function default_role(role)
  check_who(role)
  return function(cluster)
    by_default[coroutine.running()] = true
    local nodes = cluster:pick(role)
    by_default[coroutine.running()] = nil
    return nodes
  end
end

-- Returns the list with numbers in place of its names.
local function numbered(list)
  local nodes = {}
  for _, item in ipairs(list) do
    for _, node in ipairs(type(item) == "string" and nodes_named(item) or { item }) do nodes[#nodes + 1] = node end
  end
  return nodes
end

-- `count` takes some of the nodes that `who` selects. These may be fewer, for example while all but one lead a shard.
local function pick_in_service(cluster, selection)
  local nodes = within(cluster, service_named(selection.service)):pick(selection.who or "all")
  return number_type(selection.count) and subset(nodes, math.min(selection.count, #nodes)) or nodes
end

--| @function Cluster:pick(who?) -> integer[]
--| Returns the sorted list of the nodes that `who` selects now.
--| @arg who Who = "random" -- the selection
--| @example local victims = cluster:pick("minority")
--| cluster:during(process.pause(victims), 1)
--| cluster:during(process.kill(victims), 1)
function Cluster:pick(who)
  if number_type(who) == "integer" and who > 0 and who <= founders and not has_services then return { who } end
  if who == nil then who = "random" end
  if type(who) == "function" then who = who(self) end
  check_who(who)
  if type(who) == "table" and who.service ~= nil then return pick_in_service(self, who) end
  local chosen = {}
  if type(who) == "table" and who.kind ~= nil then
    local nodes, count = self:kind(who.kind), who.count or 1
    if count ~= "all" and count > #nodes then
      core.fail("cannot select " .. count .. " nodes of the kind '" .. who.kind .. "', which has " .. #nodes)
    end
    who = count == "all" and nodes or subset(nodes, count)
  end
  if selectors[who] then
    local group = of_group[who] and group_of(self) or self
    if group.size == 1 and (who == "follower" or who == "followers") then
      if changing then return last_member(self, who) end
      local subject = group.scope and group.scope.name .. ": a service" or "a cluster"
      core.too_few_nodes(subject .. " of one node has no " .. who)
    end
    who = rawget(selectors, who)(group)
  end
  if type(who) ~= "table" then who = { who } end
  for _, node in ipairs(has_services and numbered(who) or who) do
    if has_services then services.refuse_one_shot(node) end
    if node > places then core.status(node) end -- which raises the error
    if node > founders and not self.lists_slots then core.names_spare(node) end
    if not contains(chosen, node) then chosen[#chosen + 1] = node end
  end
  if #chosen == 0 then core.fail("the list of nodes is empty; " .. core.nil_hint) end
  table.sort(chosen)
  return chosen
end

return {
  Cluster = Cluster, new = new, objects = objects, orphans = orphans, all_places = all_places, voters = voters,
  everyone = everyone, widen = widen, group_of = group_of, check_who = check_who, numbered = numbered,
  follow_members = follow_members, add_spares = add_spares, await_leader = await_leader, report_role = report_role,
  report_no_leader = report_no_leader, shows_no_roles = shows_no_roles, default_role = default_role,
  members_can_change = function() return changing end,
  has_services = function() return has_services end,
  founders = function() return founders end,
  is_keyword = function(name) return selectors[name] ~= nil end,
}
