-- Schedules of faults: every{} repeats one fault, swarm{} runs a random subset of many concurrently, and all_of() and
-- staggered() combine several into one. every and swarm return a function that a scenario uses as its nemesis.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")

--| @type Nemesis = fun(cluster: Cluster): any [faults/schedules]
--| A function that injects faults while the clients work. Write your own, or get one from a schedule such as `every`.
--|
--| The end of a run stops all nemeses. If a function of your own had more faults to start, the run gets a
--| [note](runs.md#notes) that names them or the line that it had reached. The run is unknown if the function had
--| yet to reach its first fault or an [expectation](checks.md#expectations).

-- Several faults as one: started in order, and ended in reverse order. With a `step`, it waits for that long between
-- them, and ends them in a random order.
local function combine(what, step, faults)
  local names = {}
  for i, fault in ipairs(faults) do names[i] = args.check_fault(fault).name or "fault" end
  if #faults == 0 then core.fail(what .. ": at least one fault is needed") end
  local function wait() return step and sleep(args.draw(what .. ": step", step)) end
  return core.inherit({
    name = table.concat(names, " + "),
    colour = faults[1].colour,
    start = function(cluster)
      local handles = {}
      for i, fault in ipairs(faults) do
        if i > 1 and step then
          core.parts_waiting(#faults - i + 1) -- the result counts them if the faults end during the wait
          wait()
          core.parts_waiting(-(#faults - i + 1))
        end
        handles[i] = cluster:start(fault)
      end
      return handles
    end,
    stop = function(cluster, handles)
      if step then handles = shuffle(handles) end
      for i = #handles, 1, -1 do
        cluster:stop(handles[i])
        if i > 1 then wait() end
      end
    end,
  }, faults)
end

--| @function all_of(...) -> Fault
--| Combines several faults into one. They start together in the given order, and end in reverse order.
--| @arg ... Fault -- the faults to combine
--| @example all_of(process.pause("leader"), network.loss { p = 0.1 })
local function all_of(...) return combine("all_of", nil, { ... }) end

--| @function staggered(step, ...) -> Fault
--| Combines several faults into one, and starts them one after another. They also end one after another, in a random
--| order.
--|
--| If the scenario's `time` runs out before all the faults have started, the `faults` check reports the remaining ones
--| as "left out".
--| @arg step Range<seconds> -- the time between two starts, and between two ends
--| @arg ... Fault -- the faults to combine
--| @example staggered({ 0.1, 0.5 }, process.kill(1), process.kill(2))
local function staggered(step, ...)
  local low, high = table.unpack(type(step) == "table" and step or { step, step })
  if type(low) ~= "number" or type(high) ~= "number" or low < 0 or high < low then
    core.fail("staggered: the seconds between the faults come first: a number from 0, or { low, high }")
  end
  for i = 1, select("#", ...) do args.check_fault((select(i, ...))) end
  return combine("staggered", step, { ... })
end

-- Returns `fault`, or calls it if it is a function(cluster), which may return nil to skip this round.
local function next_fault(fault, cluster)
  if type(fault) == "function" then fault = fault(cluster) end
  return fault and args.check_fault(fault)
end

--| @function every(options) -> Nemesis
--| Repeats one fault. In each round it waits, starts the fault, and ends the fault after `duration` seconds.
--| @option fault Fault|(fun(cluster: Cluster): Fault|false|nil) = required -- the fault, or a function that returns the
--|   fault for each round. If the function returns nil, the round has no fault
--| @option min seconds = 2 -- the shortest wait before a fault
--| @option max seconds = 8 -- the longest wait before a fault
--| @option mean seconds -- use exponentially distributed waits with this mean, instead of `min` and `max`
--| @option duration Range<seconds> = { 2, 6 } -- how long each fault lasts
--| @option times number = no limit -- the number of rounds
--| @option after seconds = 0 -- the time in the run at which the first wait begins
--| @option before seconds = no limit -- no fault starts later than this time in the run
--| @option when string -- after each wait, also wait for this [moment](hunts.md#moments). The selector `"there"`
--|   then means the node that reached the moment
--| @option on Who -- with `when`, the nodes to watch for the moment. Without `when`, each round chooses one of these
--|   nodes as `"there"`
--| @option otherwise Who -- with services: the nodes to use if those of `on` are jobs that have ended
--| @option link integer -- with services: each round chooses [a link that has carried
--|   traffic](applications.md#selecting-services-in-faults), and calls its ends `"there"` and `"peers"`. The rounds
--|   take the links of `on` in turn, and begin with this one
--| @example every { fault = process.kill("leader"), min = 1, max = 3, duration = 2 }
local function every(options)
  local given = options
  if type(given) == "table" and given.faults then
    core.fail("every repeats a single fault: every { fault = ... }; for several faults, use swarm { faults = { ... } }")
  end
  options = args.options_of("every", given, {
    fault = args.none, min = 2, max = 8, mean = args.none, duration = { 2, 6 }, times = math.huge, when = args.none,
    on = args.none, after = args.none, before = math.huge, otherwise = args.none, link = args.none },
    'every { fault = process.kill("leader"), min = 3, max = 3 }')
  args.check_range("every: duration", options.duration)
  for _, key in ipairs { "min", "max", "mean", "times", "after", "before" } do
    if options[key] and type(options[key]) ~= "number" then
      core.fail("every: " .. key .. ": expected a number, not a " .. type(options[key]))
    end
  end
  lib.check_who(options.on)
  lib.check_who(options.otherwise)
  if (options.link or options.otherwise) and (options.when or not core.services()) then
    core.fail("every: `link` and `otherwise` need a target with services, and cannot be combined with `when`")
  end
  if options.link and math.type(options.link) ~= "integer" then core.fail("every: link: expected a whole number") end
  if not options.fault then core.fail("every: the fault is missing; write every { fault = partition.halves() }") end
  if type(options.fault) ~= "function" or args.churns[options.fault] then args.check_fault(options.fault) end
  if given.min and not given.max then options.max = math.max(options.max, options.min) end
  if given.max and not given.min then options.min = math.min(options.min, options.max) end
  if options.min > options.max then core.fail("every: min is greater than max") end
  if options.mean == nil and options.max <= 0 then core.fail("every: max must be above 0") end
  local function nemesis(cluster)
    local count = 0
    if options.after then sleep(math.max(0, options.after - now())) end
    while count < options.times do
      local wait = options.mean and exponential(options.mean) or uniform(options.min, options.max)
      if not options.when then core.announce_fault(wait) end
      sleep(wait)
      local has_aim = true
      if options.when then
        cluster:await(options.when, options.on)
      elseif options.link or options.otherwise then
        has_aim = core.import("nemesis/aim.lua").choose_nodes(cluster, options, count)
        if not has_aim then core.fallback("a round of every {} is left out: it found no running node or link") end
      elseif options.on then
        cluster.there, cluster.some_peers = choose(cluster:pick(options.on)), nil
      end
      if now() > options.before then return end
      local fault = has_aim and next_fault(options.fault, cluster)
      if fault then cluster:during(fault, args.draw("every: duration", options.duration)) end
      count = count + 1
    end
  end
  if options.times <= 0 then return core.declare(nemesis) end
  return core.declare(core.inherit(nemesis, { options.fault }), nil, { when = options.when })
end

--| @function swarm(options) -> Nemesis
--| Runs a random subset of the given faults concurrently (swarm testing). Each seed tests a few faults intensively, and
--| many seeds cover their combinations.
--|
--| The run alternates between calm periods and *storms*, in which `swarm` injects the faults. Before each fault, it
--| waits for a leader, because there is little to disturb without one. If no leader appears or the fault has no effect,
--| `swarm` tries up to four more times, even if the storm has ended. It does not wait if the target cannot report a
--| leader.
--| @option faults (Fault|(fun(cluster: Cluster): Fault|false|nil))[] = required -- the faults, or functions that return
--|   one
--| @option kinds integer = 6 -- the maximum number of different faults in one run
--| @option most integer = 2 -- the maximum number of faults that are active at once
--| @option duration Range<seconds> = { 1, 5 } -- how long each fault lasts
--| @option rest seconds = 3 -- the mean time before the same fault is tried again
--| @option storm Range<seconds> = { 8, 15 } -- the length of each storm
--| @option calm Range<seconds> = { 4, 8 } -- the length of the calm period before each storm
--| @example swarm { faults = { process.kill(), process.pause(), partition.halves() }, calm = 1, rest = 1 }
local function swarm(options)
  options = args.options_of("swarm", options, {
    faults = args.none, kinds = 6, most = 2, storm = { 8, 15 }, calm = { 4, 8 }, rest = 3, duration = { 1, 5 } },
    'swarm { faults = { process.kill("leader"), partition.halves() } }')
  local faults = options.faults
  if type(faults) ~= "table" or #faults == 0 then core.fail("swarm: faults must be a list of at least one fault") end
  for _, fault in ipairs(faults) do
    if type(fault) ~= "function" or args.churns[fault] then args.check_fault(fault) end
  end
  local function nemesis()
    local state = { storm = false, active = 0 }
    for _, fault in ipairs(subset(faults, 1, math.min(#faults, options.kinds))) do
      spawn(function(cluster)
        while true do
          sleep(0.1 + exponential(options.rest))
          if state.storm and state.active < options.most then
            state.active = state.active + 1
            -- Waits for a leader, since there is little to disturb without one. Retries a fault that had no effect.
            for _ = 1, 5 do
              local is_due = core.hides_roles() or lib.await_leader(cluster, 2) or lib.shows_no_roles(cluster)
              local chosen = is_due and next_fault(fault, cluster)
              if chosen and cluster:during(chosen, args.draw("swarm: duration", options.duration)) ~= 0 then break end
            end
            state.active = state.active - 1
          end
        end
      end)
    end
    while true do
      sleep(args.draw("swarm: calm", options.calm))
      state.storm = true
      sleep(args.draw("swarm: storm", options.storm))
      state.storm = false
    end
  end
  return core.inherit(nemesis, faults)
end

return { every = args.strict("every", every), swarm = args.strict("swarm", swarm), all_of = all_of,
  staggered = staggered }
