-- timeline {}: a nemesis that is a plain list of events, as `harrow hunt --write` saves them. If one of the events
-- finds nothing to act on, the run's verdict is unknown.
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
  local name = spec.task and tostring(spec.task) or spec.move and "new address" or spec.kind
  for _, field in ipairs { "delay", "reorder", "duplicate", "late", "loss", "hold", "cut", "stall",
    "close_after", "http_delay", "http_status", "http_abort" } do
    if spec[field] then name = field end
  end
  if not spec.message then return name end
  return (name == "late" and "delay" or name) .. ' of "' .. spec.message .. '"' .. (spec.nth and " " .. spec.nth or "")
end

local function run(cluster, spec)
  local lasts, when, on = take(spec, "lasts"), take(spec, "when"), take(spec, "on")
  sleep(core.jitter())
  if when then cluster:await(when, on) end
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

--| @type TimelineEvent [faults/schedules]
--| One event of a `timeline`.
--| @option [integer] string -- the first entry: a [kind of fault](faults.md#primitive-faults), or `"transfer"` for a
--|   leadership transfer
--| @option at seconds = required -- the time in the run at which the event starts
--| @option lasts seconds = until the main phase ends -- how long the fault lasts
--| @option when string -- after the time `at`, also wait for this [moment](hunts.md#moments)
--| @option on Who = "all" -- the nodes to watch for the moment
--| @option nodes Who = "random" -- the affected nodes, except for `"link"`, `"members"` and `"transfer"`
--| @option from Who = "all" -- for `"link"`: the senders
--| @option to Who = "all" -- for `"link"`: the receivers. For `"transfer"`: the number of the new leader
--| @option between Who[] -- for `"link"`: two selections, whose links are affected in both directions
--| @option [string] any -- the other fields of that kind of fault, such as `cut` or `loss`

--| @function timeline(events) -> Nemesis
--| Injects faults at fixed times. When harrow [shrinks](runs.md#shrinking) a failing run, it writes the remaining
--| faults as a timeline.
--|
--| Every event must have an effect, or the verdict is unknown. For example, cutting a link has no effect if no message
--| is sent over it.
--| @arg events TimelineEvent[] -- the events, sorted by time
--| @example timeline {
--|   { "kill", at = 1, lasts = 2, nodes = 3 },
--|   { "link", at = 2, lasts = 1, between = { 1, "all" }, cut = true },
--| }
local function timeline(events)
  local form = 'timeline { { "kill", at = 1, lasts = 2, nodes = 3 } }'
  if type(events) ~= "table" or #events == 0 then core.fail("timeline: expected a list of events, as in " .. form) end
  for i, event in ipairs(events) do
    if type(event) ~= "table" or type(event[1]) ~= "string" or type(event.at) ~= "number" then
      core.fail("timeline: event " .. i .. " needs a kind and a time, as in " .. form)
    end
    if i > 1 and event.at < events[i - 1].at then
      core.fail("timeline: event " .. i .. " is earlier than the one before it; sort them by their time")
    end
  end
  local function nemesis()
    local specs = {}
    for i, event in ipairs(events) do
      local spec = args.copy(event)
      spec.kind, spec.at = take(spec, 1), nil
      spec.name = (spec.name or name_of(spec)) .. " #" .. i
      core.step(spec.name, false)
      specs[i] = spec
    end
    for i, spec in ipairs(specs) do
      local wait = math.max(0, events[i].at - now())
      core.announce_fault(wait)
      sleep(wait)
      spawn(function(cluster) run(cluster, spec) end)
    end
  end
  for _, event in ipairs(events) do core.declare(nemesis, event[1], event) end
  return nemesis
end

return { timeline = timeline }
