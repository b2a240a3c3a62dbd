-- The methods of the cluster object that change the members. Each chooses nodes, starts faults of the kind "members",
-- and waits for their outcome. harness/worlds/members/ carries a change out, and refuses one that would lose a quorum.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")
local names, contains, without, none = core.names, core.contains, core.without, args.none
local methods = {}

local POLL_SECONDS = 0.02
local LISTS = { "add", "learners", "remove" }

local pending = {} -- the changes that nemeses wait for or are about to start
local last_place -- the place that was filled last

-- Returns the nodes of these lists, sorted and without duplicates.
local function union(...)
  local nodes = {}
  for _, list in ipairs { ... } do
    local more = without(list, nodes)
    table.move(more, 1, #more, #nodes + 1, nodes)
  end
  table.sort(nodes)
  return nodes
end

-- Computes a field of the cluster object that depends on the members.
local function field(_, key)
  if key == "nodes" then return core.member_nodes() end
  if key == "size" then return #core.member_nodes() end
  if key == "majority" then return (core.majority(#core.members().voters)) end
  if key == "minority" then return select(2, core.majority(#core.members().voters)) end
end

-- Returns those of `nodes` that no pending change names.
local function idle(nodes)
  for _, spec in ipairs(pending) do
    for _, list in ipairs(LISTS) do nodes = without(nodes, spec[list]) end
  end
  return nodes
end

--| @type ChangeOptions [faults/membership-changes]
--| The options that every membership change takes.
--| @option via Who = the leader -- the node to which harrow sends the request. A follower of a bundled protocol does
--|   not forward it
--| @option timeout seconds = 20 -- harrow stops requesting the change after this long without progress
--| @option keep_running boolean = false -- a removed node stays up, with its data, until a new node needs its slot
--| @option force boolean = false -- request the change even if the cluster would lose its quorum. Without `force`,
--|   harrow waits until the change is safe

--| @type ChangeOutcome = "done"|"refused"|"given up"|"unknown"
--| How a [membership change](faults.md#changes) ended.
--|
--| To learn the outcome of a change, harrow watches the member lists that the nodes report, rather than trusting the
--| reply to its request:
--|
--| - `"done"`: the members report the change.
--| - `"refused"`: the cluster refused the change, or harrow did not request it because it was impossible or never
--|   became safe.
--| - `"given up"`: the cluster began the change and abandoned it, for example because a new node did not catch up.
--| - `"unknown"`: harrow requested the change, but the members did not report it in time. It may still take effect.
--|
--| When the scenario's `time` is over, harrow starts no new membership changes, but lets those in progress finish.
--|
--| A change that timed out has the outcome `"unknown"` at first, and harrow keeps watching it. The outcome becomes
--| `"done"` if the members report the change after all. The outcome becomes `"given up"` if all members have been
--| running for a second and still do not report the change.
--|
--| If a new node never managed to join by the end of the run, harrow stops it and frees its slot. harrow wipes the disk
--| of a removed node only after a quorum has reported the removal. A third-party node may exit or panic while it is
--| being removed, and harrow does not count that as a failure.
--|
--| If a run attempts membership changes but none takes effect, its verdict is unknown. The verdict is also unknown if a
--| change with `force = true` leaves the cluster permanently without a quorum.
--|
--| `--json` lists all changes under `changes`, with the keys `what`, `add`, `learners`, `remove`, `start`, `time`,
--| `outcome` and `reason`.

-- Reads the options of a method: its own, and those of every change.
local function options_of(what, given, defaults)
  defaults.via, defaults.timeout, defaults.force, defaults.keep_running = none, none, false, false
  local options = args.options_of(what, given, defaults, defaults.count and "{ count = 2 }" or "{ timeout = 5 }")
  for key, default in pairs(defaults) do
    if default == false and type(options[key]) ~= "boolean" then
      core.fail(what .. ": " .. key .. " must be true or false")
    end
  end
  return options
end

local function check_count(what, value)
  if math.type(value) ~= "integer" or value < 1 then
    core.fail(what .. " must be a whole number from 1, not "
      .. (type(value) == "number" and value or "a " .. type(value)))
  end
  return value
end

-- Carries out changes, each of which has some of the LISTS, one after the other until one is not done. Returns the
-- last outcome and its reason.
local function carry_out(cluster, options, ...)
  local steps, outcome, reason = { ... }, nil, nil
  table.move(steps, 1, #steps, #pending + 1, pending)
  for _, spec in ipairs(steps) do
    spec.kind, spec.name = "members", "member change"
    spec.timeout, spec.force, spec.keep_running = options.timeout, options.force, options.keep_running
    spec.via = options.via and cluster:pick(options.via)[1]
    local handle = cluster:inject(spec)
    while not core.change(handle.id) do sleep(POLL_SECONDS) end
    outcome, reason = core.change(handle.id)
    cluster:lift(handle)
    if outcome ~= "done" then break end
  end
  pending = without(pending, steps)
  return outcome, reason
end

local function region_of(cluster, node)
  for _, name in ipairs(cluster.regions) do
    if contains(cluster.region_nodes[name], node) then return name end
  end
end

-- Returns the places that a new node can take, in `region` if that is given. Vacant places are used in turn, so that a
-- number stands for one node for as long as possible. The places of removed nodes that still run come last.
local function vacancies(cluster, region)
  local view, places = core.members(), {}
  if region then cluster:region(region) end -- fails if there is no such region
  for _, place in ipairs(idle(union(view.vacant, view.running))) do
    if not region or region_of(cluster, place) == region then places[#places + 1] = place end
  end
  local last = last_place or lib.founders()
  local function rank(place) return contains(view.running, place) and 3 or place > last and 1 or 2 end
  table.sort(places, function(a, b) return rank(a) < rank(b) end)
  return places
end

local function take_places(what, cluster, count, region)
  local places = vacancies(cluster, region)
  if core.fixed() then core.fail(what .. ": this target has a fixed membership") end
  if #places < count then
    core.fail(what .. ": " .. (#places == 0 and "no slot is" or "only " .. #places .. " of " .. count .. " slots are")
      .. " vacant" .. (region and " in the region " .. region or "") .. "; "
      .. (#lib.everyone(cluster) < 15 and "raise `spares` in the scenario" or "a cluster has at most 15 nodes"))
  end
  last_place = places[count]
  return union(table.move(places, 1, count, 1, {}))
end

-- Selects nodes that must be named: a change has no default victim.
local function pick(what, cluster, who)
  if who == nil then core.fail(what .. ": say which node, as in " .. what .. "(3) or " .. what .. "(\"leader\")") end
  return cluster:pick(who)
end

local function require_a_voter(what, spec, options)
  local left = without(without(union(core.members().voters, spec.add or {}), spec.remove), spec.learners)
  if #left == 0 and not options.force then
    core.fail(what .. ": no voter would be left; with { force = true }, harrow asks the cluster anyway")
  end
end

--| @type Members
--| The current membership, as lists of node numbers.
--| @option voters integer[] = present -- the members that vote
--| @option learners integer[] = present -- the members that receive the log but do not vote
--| @option outgoing integer[] = present -- the old voters, during a joint configuration
--| @option vacant integer[] = present -- the slots without a node
--| @option running integer[] = present -- the nodes that were removed but are still up
--| @option dead integer[] = present -- the nodes that were destroyed

--| @function Cluster:members() -> Members
--| Returns the current membership: the lists `voters`, `learners`, `outgoing` (the old voters of a joint
--| configuration), `vacant` (slots), `running` (removed, but still up) and `dead` (destroyed).
--| @example print(#cluster:members().voters .. " voters")
function methods.members(_)
  local all = core.members()
  if not core.lacks_spares() then return all end
  -- A nemesis that looks for a vacant slot means to fill it, and would never ask if it saw none.
  local members = args.copy(all)
  members.vacant = nil
  return setmetatable(members, {
    __index = function(_, key) if key == "vacant" then core.changes_members() end end,
    __pairs = function() return pairs(all) end,
  })
end

--| @function Cluster:change(options) -> ChangeOutcome, string
--| Adds, demotes and removes several nodes in one membership change. Returns the outcome and its reason.
--| @option add Who -- the new voters: learners to promote, or vacant slots in which to start a node
--| @option learners Who -- the new learners: voters to demote, or vacant slots in which to start a node
--| @option remove Who -- the members that leave
--| @options ChangeOptions
--| @example cluster:change { add = cluster:members().vacant[1], remove = 1 }
function methods.change(cluster, options)
  options = options_of("cluster:change", options, { add = none, learners = none, remove = none })
  local spec, named = {}, {}
  for _, list in ipairs(LISTS) do
    local who = options[list]
    if who ~= nil and (type(who) ~= "table" or next(who)) then spec[list] = cluster:pick(who) end
    for _, node in ipairs(spec[list] or {}) do
      if contains(named, node) then core.fail("cluster:change: n" .. node .. " is in two lists") end
      named[#named + 1] = node
    end
  end
  if #named == 0 then core.fail("cluster:change: name some nodes, as in cluster:change { add = 4, remove = 1 }") end
  require_a_voter("cluster:change", spec, options)
  return carry_out(cluster, options, spec)
end

--| @function Cluster:add(options?) -> ChangeOutcome, any, string
--| Adds a new node. Returns the outcome, the number of the new node, and the reason for the outcome.
--| @option learner boolean = false -- add a learner instead of a voter
--| @option count integer = 1 -- how many nodes to add. If you give this option, the second result is a list
--| @option region string = any region -- the region of the new node
--| @options ChangeOptions
--| @example expect("a node joins", cluster:add() == "done")
function methods.add(cluster, options)
  options = options_of("cluster:add", options, { learner = false, count = none, region = none })
  local nodes = take_places("cluster:add", cluster, check_count("cluster:add: count", options.count or 1),
    options.region)
  local outcome, reason = carry_out(cluster, options, { [options.learner and "learners" or "add"] = nodes })
  return outcome, options.count and nodes or nodes[1], reason
end

--| @function Cluster:promote(who, options?) -> ChangeOutcome, string
--| Turns learners into voters. Returns the outcome and its reason.
--| @arg who Who -- the learners
--| @options ChangeOptions
--| @example local _, learner = cluster:add { learner = true }
--| cluster:promote(learner)
function methods.promote(cluster, who, options)
  options = options_of("cluster:promote", options, {})
  local nodes = pick("cluster:promote", cluster, who)
  local strangers = without(nodes, cluster.nodes)
  if strangers[1] then return "refused", names(strangers) .. " is not a member" end
  return carry_out(cluster, options, { add = nodes })
end

--| @function Cluster:remove(who, options?) -> ChangeOutcome, string
--| Removes members, and returns the outcome and its reason. If a node was already removed with `keep_running`, this
--| call stops it.
--| @arg who Who -- the nodes to remove
--| @options ChangeOptions
--| @example cluster:remove("leader", { keep_running = true })
function methods.remove(cluster, who, options)
  options = options_of("cluster:remove", options, {})
  local spec = { remove = pick("cluster:remove", cluster, who) }
  require_a_voter("cluster:remove", spec, options)
  return carry_out(cluster, options, spec)
end

--| @function Cluster:replace(who, options?) -> ChangeOutcome, integer, string
--| Adds a new node, and then removes an old one. Returns the outcome, the number of the new node, and the reason for
--| the outcome.
--|
--| If the old node is down or paused, it is removed first, because one more voter would raise the quorum.
--| @arg who Who -- the one node to replace
--| @option at_once boolean = false -- add and remove in a single change
--| @option region string = that of the old node, if it has a vacant slot -- the region of the new node
--| @options ChangeOptions
--| @example cluster:replace("leader")
function methods.replace(cluster, who, options)
  options = options_of("cluster:replace", options, { at_once = false, region = none })
  local old = pick("cluster:replace", cluster, who)
  if #old > 1 then core.fail("cluster:replace: select one node, not " .. names(old)) end
  if not contains(cluster.nodes, old[1]) then return "refused", nil, names(old) .. " is not a member" end
  local role = contains(core.members().learners, old[1]) and "learners" or "add"
  local status, region = cluster:status(old[1]), region_of(cluster, old[1])
  local remove_first = not options.at_once and (status.paused or not status.up)
  if remove_first then
    local outcome, reason = carry_out(cluster, options, { remove = old })
    if outcome ~= "done" then return outcome, nil, reason end
  end
  local new = take_places("cluster:replace", cluster, 1, options.region or vacancies(cluster, region)[1] and region)
  local first = { [role] = new, remove = options.at_once and old or nil }
  local second = not remove_first and not options.at_once and { remove = old } or nil
  local outcome, reason = carry_out(cluster, options, first, second)
  return outcome, new[1], reason
end

-- Returns `count` random nodes of a list, but those that are down first.
local function least_needed(cluster, nodes, count)
  local order = {}
  for _, node in ipairs(shuffle(nodes)) do table.insert(order, cluster:status(node).up and #order + 1 or 1, node) end
  return union(table.move(order, 1, count, 1, {}))
end

--| @function Cluster:resize(size, options?) -> ChangeOutcome, string
--| Adds or removes voters, one at a time, until there are `size` of them. Nodes that are down leave first.
--|
--| It stops at the first change that is not done, and returns the outcome of that change and its reason.
--| @arg size integer -- the number of voters to reach
--| @option at_once boolean = false -- add or remove all nodes in a single change
--| @options ChangeOptions
--| @example cluster:resize(cluster.size + 2)
function methods.resize(cluster, size, options)
  options = options_of("cluster:resize", options, { at_once = false })
  check_count("cluster:resize: the size", size)
  local places = #lib.everyone(cluster)
  if core.fixed() then core.fail("cluster:resize: this target has a fixed membership") end
  if size > places then
    core.fail("cluster:resize: " .. (size > 15 and "a cluster has at most 15 nodes"
      or "the scenario has only " .. places .. " slots; raise `spares` by " .. size - places))
  end
  while true do
    local voters = core.members().voters
    if #voters == size then return "done" end
    local count = options.at_once and math.abs(size - #voters) or 1
    local spec = size > #voters and { add = take_places("cluster:resize", cluster, count) }
      or { remove = least_needed(cluster, voters, count) }
    local outcome, reason = carry_out(cluster, options, spec)
    if outcome ~= "done" then return outcome, reason end
  end
end

return {
  methods = methods, field = field, idle = idle, vacancies = vacancies, take_places = take_places,
  carry_out = carry_out, least_needed = least_needed, check_count = check_count, union = union,
  pending = function() return pending end,
}
