-- timeline {}: a nemesis that is a plain list of events, as shrinking writes them. An event has a fault such as
-- process.kill(1), or the kind and the fields of a primitive one.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")

local function take(spec, field)
  local value = spec[field]
  spec[field] = nil
  return value
end

local function describe_links(cluster, spec)
  local function endpoints(who)
    local is_list = type(who) == "table" and not (who.service or who.kind) -- it may have the clients' endpoints
    return is_list and lib.numbered(who) or lib.widen(cluster, who or "all", cluster:pick(who or "all"))
  end
  local between, from, to = take(spec, "between"), take(spec, "from"), take(spec, "to")
  if type(spec.links) == "table" and core.services() then -- senders and receivers may be names
    local links = {}
    for sender, receivers in pairs(core.with_inherited(spec.links)) do
      lib.directed(endpoints { sender }, endpoints(receivers), links)
    end
    spec.links = links
  end
  if spec.links then return end
  if between then from, to = between[1], between[2] end
  from, to = endpoints(from), endpoints(to)
  spec.links = (between and lib.both_ways or lib.directed)(from, to)
  spec.detail = between and spec.cut and lib.describe_cut(from, to)
    or core.names(from) .. (between and " | " or " -> ") .. core.names(to)
end

-- For example: loss of "vote" 2
local function name_of(spec)
  local name = spec.task and tostring(spec.task) or spec.move and "new address" or spec[1]
  for _, field in ipairs { "delay", "reorder", "duplicate", "late", "loss", "hold", "cut", "stall",
    "close_after", "http_delay", "http_status", "http_abort" } do
    if spec[field] then name = field end
  end
  if not spec.message then return name end
  return (name == "late" and "delay" or name) .. ' of "' .. spec.message .. '"' .. (spec.nth and " " .. spec.nth or "")
end

local function inject(cluster, spec, lasts)
  if spec.kind == "transfer" then return cluster:transfer(spec.to) and core.step(spec.name, true) end
  if spec.kind == "link" then
    describe_links(cluster, spec)
  elseif spec.of_clients and type(spec.nodes) == "table" and next(spec.nodes) == nil then
    spec.detail = "clients"
  elseif spec.kind ~= "members" then
    spec.nodes = cluster:pick(spec.nodes)
    local further = spec.program or spec.arguments
    spec.detail = core.names(spec.nodes) .. (further and " " .. tostring(further) or "")
  end
  local handle = cluster:inject(spec)
  core.step(spec.name, true)
  if not lasts then return end
  sleep(lasts)
  cluster:lift(handle)
end

local function start(cluster, event, step)
  -- A shrunk partition lists all slots on each side, even those that no node ever joins.
  cluster.fault_name, cluster.lists_slots = event.name, true
  local handle = cluster:start(event[1])
  core.step(step, true)
  if not event.lasts then return end
  sleep(event.lasts)
  cluster:stop(handle)
end

local function run(cluster, event, step)
  sleep(core.jitter())
  if event.when then cluster:await(event.when, event.on) end
  if type(event[1]) ~= "string" then return start(cluster, event, step) end
  local spec = args.copy(event)
  spec.kind, spec.name = take(spec, 1), step
  spec.at, spec.lasts, spec.when, spec.on = nil, nil, nil, nil
  inject(cluster, spec, event.lasts)
end

-- Returns a different name for each event. The `faults` check requires an effect for each name of a fault.
local function step_names(events)
  local names, uses = {}, {}
  for _, event in ipairs(events) do
    if event.name then uses[event.name] = (uses[event.name] or 0) + 1 end
  end
  for i, event in ipairs(events) do
    local name = event.name or (type(event[1]) == "string" and name_of(event) or event[1].name or "fault")
    names[i] = uses[event.name] == 1 and name or name .. " #" .. i
  end
  return names
end

local FORM = "timeline { { process.kill(3), at = 1, lasts = 2 } }"
local FAULT_EVENT_FIELDS = { "at", "lasts", "when", "on", "name" }

local function check_event(event, i)
  if type(event) ~= "table" or event[1] == nil or type(event.at) ~= "number" then
    core.fail("timeline: event " .. i .. " needs a fault and a time, as in " .. FORM)
  end
  if type(event[1]) == "string" then return end
  args.check_fault(event[1])
  for key in pairs(event) do
    if key ~= 1 and not core.contains(FAULT_EVENT_FIELDS, key) then
      core.fail(("timeline: event %d has the unknown field '%s'; beside a fault, there are: %s")
        :format(i, key, table.concat(FAULT_EVENT_FIELDS, ", ")), event, key)
    end
  end
end

local function check_events(events)
  if type(events) ~= "table" or #events == 0 then core.fail("timeline: expected a list of events, as in " .. FORM) end
  for i, event in ipairs(events) do
    check_event(event, i)
    if i > 1 and event.at < events[i - 1].at then
      core.fail("timeline: event " .. i .. " is earlier than the one before it; sort them by their time")
    end
  end
  if events.rounds == nil and events.period == nil then return end
  if math.type(events.rounds) ~= "integer" or events.rounds < 1 or type(events.period) ~= "number" then
    core.fail("timeline: to repeat the events, give a number of rounds and their period, as in rounds = 3, period = 5")
  end
  if events.period <= 0 or events.period < events[#events].at - events[1].at then
    core.fail("timeline: the period must be above 0, and at least the time from the first event to the last")
  end
end

--| @type TimelineEvent [faults/schedules]
--| One event of a `timeline`. The fields from `nodes` on are only for a kind of fault.
--| @option [integer] Fault|string -- the first entry: a fault, a [kind of fault](faults.md#primitive-faults), or
--|   `"transfer"` for a leadership transfer
--| @option at seconds = required -- the time in the run at which the event starts
--| @option lasts seconds = until the main phase ends -- how long the fault lasts
--| @option when string -- after the time `at`, also wait for this [moment](hunts.md#moments)
--| @option on Who = "all" -- the nodes to watch for the moment
--| @option name string -- the name of the fault in results, in place of its own
--| @option nodes Who = "random" -- the affected nodes, except for `"link"`, `"members"` and `"transfer"`
--| @option from Who = "all" -- for `"link"`: the senders
--| @option to Who = "all" -- for `"link"`: the receivers. For `"transfer"`: the number of the new leader
--| @option between Who[] -- for `"link"`: two selections, whose links are affected in both directions
--| @option [string] any -- the other fields of that kind of fault, such as `cut` or `loss`

--| @function timeline(events) -> Nemesis
--| Injects faults at fixed times. When harrow [shrinks](runs.md#shrinking) a failing run, it writes the remaining
--| faults as a timeline.
--|
--| Every event must start, and each fault must have an effect, or the verdict is unknown. For example, cutting a link
--| has no effect if no message is sent over it. Faults with the same name count as one, but kinds of fault do not.
--|
--| With the fields `rounds` and `period` beside the events, the list runs that many times, `period` seconds apart.
--| @arg events TimelineEvent[] -- the events, sorted by time
--| @example timeline {
--|   { process.kill(3), at = 1, lasts = 2 },
--|   { partition.isolate(1), at = 2, lasts = 1 },
--| }
local function timeline(events)
  check_events(events)
  local function nemesis()
    local steps = step_names(events)
    for _, step in ipairs(steps) do core.step(step, false) end
    for round = 0, (events.rounds or 1) - 1 do
      for i, event in ipairs(events) do
        local wait = math.max(0, event.at + round * (events.period or 0) - now())
        core.announce_fault(wait)
        sleep(wait)
        spawn(function(cluster) run(cluster, event, steps[i]) end)
      end
    end
  end
  for _, event in ipairs(events) do
    local is_kind = type(event[1]) == "string"
    core.declare(nemesis, is_kind and event[1] or nil, event)
    if not is_kind then core.inherit(nemesis, { event[1] }) end
  end
  return nemesis
end

return { timeline = timeline }
