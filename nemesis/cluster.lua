-- The cluster object that a nemesis receives. It starts and ends faults on the nodes that selection.lua selects, and on
-- their links. The other fault files build on that.
local core = ...
local args = core.import("nemesis/arguments.lua")
local selection = core.import("nemesis/selection.lua")
local services = core.import("nemesis/services.lua")

local colours = core.colours -- by kind of fault
local names, contains, type = core.names, core.contains, type
local Cluster, objects, orphans = selection.Cluster, selection.objects, selection.orphans
local members_can_change = selection.members_can_change

--| @function Cluster:transfer(to) -> boolean [faults/cluster-actions]
--| Asks the leader to transfer its leadership. Returns false if there is no leader or the target cannot do that. A
--| transfer that takes effect is recorded as a fault.
--| @arg to integer -- the new leader
--| @example cluster:await_leader()
--| cluster:transfer(cluster:followers()[1])
function Cluster:transfer(to)
  return core.transfer(to, true)
end

local LEADER_CHECK_SECONDS = 5 -- long enough for another leader to make some progress

-- Returns a nemesis that injects no faults, but transfers leadership to one of the nodes `wanted` whenever another node
-- leads. For a target without leaders, it prints a note and ends.
local function keep_leader(wanted)
  return function(cluster)
    local placed = false
    while true do
      local leader = core.leader()
      if leader and contains(wanted, leader) then
        placed = true
      elseif leader then
        for _, node in ipairs(wanted) do
          if core.status(node).up and (not members_can_change() or contains(selection.voters(cluster), node)) then
            core.transfer(node)
            break
          end
        end
      elseif core.status(cluster.nodes[1]).role == "peer" then
        print("this target has no leader, so the request to place the leader on " .. names(wanted) .. " is ignored")
        return
      end
      sleep(placed and LEADER_CHECK_SECONDS or 0.1)
    end
  end
end

-- Returns the links from the nodes `from` to the nodes `to`, as links[sender] = { receivers }. Adds to `links` if
-- given.
local function directed(from, to, links)
  links = links or {}
  for i = 1, #from do
    local sender = from[i]
    local known, receivers = links[sender], core.without(to, sender)
    links[sender] = known and table.move(receivers, 1, #receivers, #known + 1, known) or receivers
  end
  return links
end

local function both_ways(a, b, links)
  return directed(b, a, directed(a, b, links))
end

-- Returns the endpoints that the option `clients` of a fault stands for.
local function clients(cluster)
  local suites = services.suite_nodes()
  return suites[1] and table.move(cluster.clients, 1, #cluster.clients, #suites + 1, suites) or cluster.clients
end

-- The detail of a fault that cuts the links between two lists of nodes.
local function describe_cut(a, b, sign)
  return selection.has_services() and services.describe_cut(a, b) or names(a) .. (sign or " | ") .. names(b)
end

-- Gives each place that is no member, and that `links` does not name, the links of a random node of `side`. Otherwise a
-- node that joins during a partition, or one that was removed and still runs, would reach all sides. Returns `links`.
local function place_non_members(cluster, links, side)
  if not members_can_change() then return links end
  local unplaced = core.without(selection.all_places(), cluster.nodes)
  for sender, receivers in pairs(links) do unplaced = core.without(core.without(unplaced, sender), receivers) end
  for _, node in ipairs(unplaced) do
    local twin = choose(side)
    for _, receivers in pairs(links) do
      if contains(receivers, twin) then receivers[#receivers + 1] = node end
    end
    links[node] = links[twin] and core.without(links[twin])
  end
  return links
end

-- Says in the run's log and in its result that harrow did not do what the scenario asked for.
local function report(text)
  print(text)
  core.fallback(text)
end

-- Reports that a fault does not fit the cluster. That is a mistake only if the members are fixed; otherwise the fault
-- is left out this time.
local function misfit(message)
  if not members_can_change() then core.too_few_nodes(message) end
  report("a fault is left out: " .. message)
end

--| @function Cluster:inject(spec) -> table [faults/cluster-actions]
--| Starts a [primitive fault](faults.md#primitive-faults), and returns a handle for `cluster:lift`.
--| @arg spec table -- the `kind` of the fault, its `nodes` or `links`, and the fields of that kind
--| @example cluster:inject { kind = "link", name = "bad line", links = { [1] = cluster:without(1) }, loss = 0.1 }
function Cluster:inject(spec)
  spec.colour = spec.colour or colours[spec.kind]
  spec.name = self.fault_name or spec.name -- an event of a timeline can rename its fault
  if spec.kind == "members" and not members_can_change() then selection.follow_members() end
  local handle = { id = core.begin(spec), kind = spec.kind, nodes = spec.nodes or {}, spec = spec }
  self.active[#self.active + 1] = handle
  return handle
end

--| @function Cluster:lift(handle) -> integer|nil
--| Ends a primitive fault. Returns how many packets, calls or processes it affected, or nil if it had already ended.
--| @arg handle table -- the result of `cluster:inject`, or of a call such as `cluster:isolate` or `cluster:kill`
--| @example local handle = cluster:inject { kind = "pause", name = "pause", nodes = { 1 } }
--| sleep(1)
--| cluster:lift(handle)
function Cluster:lift(handle)
  if members_can_change() and not handle then return 0 end -- the fault was left out
  local active = self.active
  for i = #active, 1, -1 do
    if active[i] == handle then table.remove(active, i) end
  end
  handle.lifted = true -- it may be in the list of another object
  return core.finish(handle.id)
end

local function lift_where(cluster, condition)
  for i = #cluster.active, 1, -1 do
    if condition(cluster.active[i]) then
      core.finish(table.remove(cluster.active, i).id)
    end
  end
end

-- All that a fault's start and stop inject or spawn is one fault of the scenario, also if they start further faults.
local starts = 0
local leave_start = setmetatable({}, { __close = core.leave_start })

--| @type Fault
--| A disturbance that a nemesis can start and end, any number of times. Functions such as `process.kill` return one,
--| and you can [write your own](faults.md#custom-faults).
--| @option start fun(cluster: Cluster): any = required -- starts the fault
--| @option stop fun(cluster: Cluster, state: any): any -- ends the fault. `state` is what `start` returned
--| @option name string -- the name of the fault
--| @option colour string -- a colour for charts, such as `"#d62728"`

--| @function Cluster:start(fault) -> table
--| Starts a fault, and returns a handle for `cluster:stop`. A fault that is never stopped lasts until the main phase
--| ends.
--| @arg fault Fault -- the fault to start
--| @example cluster:start(network.delay { by = 0.01 })
function Cluster:start(fault)
  if type(fault) == "number" then core.fail("expected a fault, not a number; start_node starts a node") end
  args.check_fault(fault)
  starts = starts + 1
  local number, entered = core.enter_start(starts, fault)
  local _ <close> = entered and leave_start
  return { fault = fault, number = number, state = fault.start(self), stopped = false }
end

--| @function Cluster:stop(handle) -> integer|nil
--| Ends a fault. Returns how many packets, calls or processes it affected, if that is known.
--| @arg handle table -- the result of `cluster:start`
--| @example local split = cluster:start(partition.halves())
--| sleep(2)
--| cluster:stop(split)
function Cluster:stop(handle)
  if type(handle) ~= "table" or not handle.fault then
    core.fail("stop: expected the handle that start returned, not a " .. type(handle) .. "; kill stops a node")
  end
  if handle.stopped then return end
  handle.stopped = true
  local _, entered = core.enter_start(handle.number or 0)
  local _ <close> = entered and leave_start
  return handle.fault.stop and handle.fault.stop(self, handle.state)
end

--| @function Cluster:during(fault, seconds) -> integer|nil
--| Starts a fault, waits, and ends the fault. Returns the same as `cluster:stop`.
--| @arg fault Fault -- the fault to inject
--| @arg seconds seconds -- how long it lasts
--| @example cluster:during(partition.isolate("leader"), 2)
function Cluster:during(fault, seconds)
  args.check_fault(fault)
  if type(seconds) ~= "number" then
    core.fail("during: expected a fault and a number of seconds, as in cluster:during(partition.halves(), 5)")
  end
  if seconds < 0 or seconds == math.huge then
    core.fail("during: a duration of " .. seconds .. " seconds is out of range; "
      .. "cluster:start(fault) begins a fault that lasts until the end")
  end
  local handle = self:start(fault)
  sleep(seconds)
  return self:stop(handle)
end

--| @function Cluster:heal()
--| Ends all partitions and network faults that this cluster object started.
--| @example cluster:isolate("leader")
--| sleep(2)
--| cluster:heal()
function Cluster:heal()
  lift_where(self, function(handle) return handle.kind == "link" end)
end

--| @function Cluster:restore()
--| Ends all built-in faults that this cluster object started. It has nothing to do with backups.
--|
--| It does not call the `stop` function of a custom fault; `cluster:stop` does.
--| @example cluster:kill(1)
--| cluster:isolate(2)
--| sleep(2)
--| cluster:restore()
function Cluster:restore()
  lift_where(self, function() return true end)
end

--| @function Cluster:isolate(who?) -> table
--| Cuts nodes off from all other nodes, until `cluster:heal`. They can still reach each other and the clients.
--| @arg who Who = "random" -- the nodes to cut off
--| @example cluster:isolate("leader")
function Cluster:isolate(who)
  local inside = self:pick(who)
  local outside = self:without(inside)
  if #outside == 0 then return misfit("isolate: all nodes were selected; at least one must remain outside") end
  return self:inject { kind = "link", name = "isolate", detail = describe_cut(inside, outside), cut = true,
    links = place_non_members(self, both_ways(inside, outside), outside) }
end

--| @function Cluster:partition(groups, name?, filter?) -> table
--| Cuts groups of nodes off from each other, until `cluster:heal`. Nodes that are in no group form one more group.
--|
--| Nodes that join the cluster later are in the last group.
--| @arg groups Who[] -- the groups, which must not overlap
--| @arg name string = "partition" -- the name of the fault in results
--| @arg filter string -- cut only the packets that match this tcpdump expression
--| @example cluster:partition { { 1, 2 } }
function Cluster:partition(groups, name, filter)
  if type(groups) ~= "table" or #groups == 0 or name and type(name) ~= "string" then
    core.fail("partition: expected one list of groups, as in cluster:partition { {1, 2}, {3, 4, 5} }")
  end
  local parts, seen, labels, links = {}, {}, {}, {}
  for i, group in ipairs(groups) do
    parts[i] = self:pick(group)
    for _, node in ipairs(parts[i]) do
      if contains(seen, node) then core.fail("partition: " .. names { node } .. " is in two groups") end
      seen[#seen + 1] = node
    end
  end
  local rest = self:without(seen)
  if #rest > 0 then parts[#parts + 1] = rest end
  if #rest > 0 and #groups > 1 then -- with one group, the rest is clearly meant
    core.warn("no group names " .. names(rest) .. ", which harrow cuts off from all groups, too",
      "name all nodes, or cut only some links with partition.link(1, 2)")
  end
  if #parts < 2 then return misfit("partition: all nodes are in one group") end
  for i, part in ipairs(parts) do
    labels[i] = names(part)
    for j = i + 1, #parts do both_ways(part, parts[j], links) end
  end
  return self:inject { kind = "link", name = name or "partition", detail = table.concat(labels, " | "), cut = true,
    links = place_non_members(self, links, parts[#parts]), filter = filter }
end

-- Whether one of these cluster objects has an active fault of these kinds on the node.
local function holds(clusters, kinds, node)
  for _, cluster in ipairs(clusters) do
    for _, handle in ipairs(cluster.active) do
      if not handle.lifted and contains(kinds, handle.kind) and contains(handle.nodes, node) then return true end
    end
  end
  return false
end

-- Ends a fault for all of its nodes but `others`, and returns whether any of these remain. A world can only end a fault
-- as a whole. So a second one takes the others over before the first ends, and the handle then stands for the second.
local function narrow(cluster, handle, others)
  local old, spec, nodes = handle.spec, args.copy(handle.spec), {}
  for _, node in ipairs(others) do
    local has_restarted = old.failed_starts and core.status(node).up
    if contains(cluster.nodes, node) and not has_restarted then nodes[#nodes + 1] = node end
  end
  if #nodes == 0 then return false end

  if handle.kind == "power" then spec = { kind = "power", name = old.name, colour = old.colour, keep = 1 } end
  spec.nodes, spec.detail = nodes, names(nodes) .. (old.program and " " .. old.program or "")
  local first = handle.id
  handle.id, handle.nodes, handle.spec = core.begin(spec, first), nodes, spec
  core.finish(first)
  return true
end

-- Returns a method that ends this object's faults of these kinds on some nodes.
local function end_on_nodes(name, kinds)
  return function(self, who)
    local nodes = who and self:pick(who)
    for _, node in ipairs(nodes or {}) do
      if not holds({ self }, kinds, node) and (holds(objects, kinds, node) or holds(orphans, kinds, node)) then
        core.warn(name .. " does nothing for a node that another nemesis has stopped",
          "call it on the cluster object that began the fault")
      end
    end
    lift_where(self, function(handle)
      if not contains(kinds, handle.kind) then return false end
      if not nodes then return true end
      local others = core.without(handle.nodes, nodes)
      if #others == #handle.nodes then return false end
      return handle.lifted or not narrow(self, handle, others)
    end)
  end
end

--| @function Cluster:start_node(who?)
--| Restarts nodes that this cluster object killed, terminated or powered off.
--|
--| You can end a fault for only some of its nodes. After `cluster:kill { 1, 2 }`, `cluster:start_node(1)` leaves n2
--| down, and the history shows the remaining downtime of n2 as a second fault.
--|
--| After `cluster:terminate { 1, 2 }`, restarting n1 also ends the grace period of n2: if n2 is still shutting down,
--| harrow kills it.
--| @arg who Who = all such nodes -- the nodes to restart
--| @example cluster:kill { 1, 2 }
--| sleep(1)
--| cluster:start_node(1)
Cluster.start_node = end_on_nodes("cluster:start_node", { "kill", "power" })

--| @function Cluster:resume(who?)
--| Sends SIGCONT to nodes that this cluster object paused.
--| @arg who Who = all such nodes -- the nodes to resume
--| @example cluster:pause("leader")
--| sleep(2)
--| cluster:resume()
Cluster.resume = end_on_nodes("cluster:resume", { "pause" })

local inject, lift = Cluster.inject, Cluster.lift -- the methods without the argument checks that are added below

-- Returns a fault that consists of one primitive. build(cluster) returns its spec when the fault starts, or nil.
local function primitive(name, colour, build)
  return {
    name = name,
    colour = colour,
    start = function(cluster)
      local spec = build(cluster)
      if not spec then return nil end
      spec.name, spec.colour = spec.name or name, colour
      return inject(cluster, spec)
    end,
    stop = lift,
  }
end

-- Returns a fault of this kind on the nodes that `who` selects when it starts. `strengths` has its fields, each in a
-- form that draw accepts. The optional text(spec) describes the drawn values. `switches` has further fields.
local function on_nodes(kind, name, who, strengths, text, switches)
  selection.check_who(who)
  for key, value in pairs(strengths) do args.check_range(name .. ": " .. key, value) end
  local fault = primitive(name, colours[kind], function(cluster)
    local nodes = cluster:pick(who)
    local spec = { kind = kind, nodes = nodes, detail = names(nodes) }
    for key, value in pairs(strengths) do spec[key] = args.draw(name .. ": " .. key, value, cluster, nodes) end
    for key, value in pairs(switches or {}) do spec[key] = value end
    if spec.program then spec.detail = spec.detail .. " " .. tostring(spec.program) end
    if text then spec.detail = spec.detail .. " " .. text(spec) end
    return spec
  end)
  return core.declare(fault, kind, strengths)
end

-- Like on_nodes, for a fault that hits only the program options.program, if that is given.
local function on_program(kind, name, who, options, strengths, text)
  if options.program ~= nil and (type(options.program) ~= "string" or options.program == "") then
    core.fail(name .. ": program must be the name of a program, as in { program = \"sentinel\" }")
  end
  local switches = { program = options.program, drop_names = options.drop_names, delete = options.delete,
    idle = options.idle }
  local fault = on_nodes(kind, name, who, strengths or {}, text, switches)
  return options.drop_names and core.declare(fault, nil, switches) or fault
end

local function default_grace(_, nodes) return services.stop_grace(nodes) end

local function terminate(who, options)
  local fault = on_program("kill", "terminate", who, options, { grace = options.grace or default_grace })
  return options.delete and core.declare(fault, nil, { delete = true, grace = true }) or fault
end

local function start_on_program(cluster, kind, name, who, options)
  local strengths = args.copy(options or {})
  strengths.program, strengths.drop_names, strengths.delete, strengths.idle = nil, nil, nil, nil
  return on_program(kind, name, who, options or {}, strengths).start(cluster)
end

--| @function Cluster:kill(who?, options?) -> table
--| Crashes nodes with SIGKILL. They stay down until `cluster:start_node`.
--| @arg who Who = "random" -- the nodes to kill
--| @options ProgramOptions
--| @options NameOptions
--| @options PodOptions
--| @example cluster:kill("leader")
function Cluster:kill(who, options) return start_on_program(self, "kill", "kill", who, options) end

--| @function Cluster:pause(who?, options?) -> table
--| Freezes nodes with SIGSTOP, until `cluster:resume`.
--| @arg who Who = "random" -- the nodes to pause
--| @options ProgramOptions
--| @example cluster:pause("follower")
function Cluster:pause(who, options) return start_on_program(self, "pause", "pause", who, options) end

--| @function Cluster:terminate(who?, options?) -> table
--| Shuts nodes down gracefully, like `process.terminate`. They stay down until `cluster:start_node`.
--| @arg who Who = "random" -- the nodes to shut down
--| @option grace Range<seconds> = the service's stop_grace, or 10 -- a node that still runs then gets SIGKILL
--| @options ProgramOptions
--| @options NameOptions
--| @options PodOptions
--| @example cluster:terminate("leader", { grace = 2 })
function Cluster:terminate(who, options) return terminate(who, options or {}).start(self) end

--| @function Cluster:power_loss(who?, options?) -> table
--| Cuts the power of nodes, like `disk.power_loss`. They stay down until `cluster:start_node`.
--| @arg who Who = "random" -- the nodes that lose power
--| @option keep Range<probability> = 0.3 -- the probability that an unsynced write survives completely
--| @option tear Range<probability> = 0.2 -- the probability that only a part of it survives
--| @example cluster:power_loss("leader", { keep = 0 })
function Cluster:power_loss(who, options)
  options = options or {}
  return on_nodes("power", "power loss", who, { keep = options.keep or 0.3, tear = options.tear or 0.2 }).start(self)
end

-- Most runs never need upkeep.lua, which describes this method.
function Cluster:upkeep(task, who, arguments)
  return core.import("nemesis/upkeep.lua").run(self, task, who, arguments)
end

for name, method in pairs(Cluster) do
  if type(method) == "function" then Cluster[name] = args.strict_method(Cluster, name, method) end
end

-- Most runs never need members.lua, so it is loaded at the first call.
for _, name in ipairs { "members", "change", "add", "promote", "remove", "replace", "resize" } do
  Cluster[name] = function(...)
    if name ~= "members" then core.changes_members() end
    return args.strict_method(Cluster, name, core.import("nemesis/members.lua").methods[name])(...)
  end
end

return {
  keep_leader = keep_leader, misfit = misfit, directed = directed, both_ways = both_ways, describe_cut = describe_cut,
  place_non_members = place_non_members, primitive = primitive, on_nodes = on_nodes, on_program = on_program,
  new = selection.new, check_who = selection.check_who, everyone = selection.everyone, widen = selection.widen,
  founders = selection.founders, group_of = selection.group_of, numbered = selection.numbered,
  is_keyword = selection.is_keyword, terminate = terminate, stop_grace = services.stop_grace, report = report,
  await_leader = selection.await_leader, report_role = selection.report_role, shows_no_roles = selection.shows_no_roles,
  report_no_leader = selection.report_no_leader, clients = clients, suite_nodes = services.suite_nodes,
  default_role = selection.default_role,
}
