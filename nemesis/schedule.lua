-- Schedules of faults: every{} repeats one fault, swarm{} runs a random subset of many concurrently, and all_of() and
-- staggered() combine several into one. every and swarm return a function that a scenario uses as its nemesis.
local core = ...
local args = core.import("nemesis/arguments.lua")
local lib = core.import("nemesis/cluster.lua")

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

local function all_of(...) return combine("all_of", nil, { ... }) end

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

-- Repeats a fault: waits min to max seconds, then runs the fault for its duration.
--   fault = a fault, or a function(cluster) that returns one (or nil to skip this round)
--   min = 2, max = 8: seconds to wait before each; or mean = seconds, exponentially distributed
--   duration = { 2, 6 }: seconds that it lasts; a number or { low, high }
--   when: a moment of the target, which the fault awaits after each wait
--   on: selects the node that "there" means in this round; with `when`, the nodes on which the moment counts
--   times: the number of rounds; by default, until the run ends
--   after, before: the first wait begins at the time `after`; no fault starts later than `before`
local function every(options)
  local given = options
  if type(given) == "table" and given.faults then
    core.fail("every repeats a single fault: every { fault = ... }; for several faults, use swarm { faults = { ... } }")
  end
  options = args.options_of("every", given, {
    fault = args.none, min = 2, max = 8, mean = args.none, duration = { 2, 6 }, times = math.huge, when = args.none,
    on = args.none, after = args.none, before = math.huge },
    'every { fault = process.kill("leader"), min = 3, max = 3 }')
  args.check_range("every: duration", options.duration)
  for _, key in ipairs { "min", "max", "mean", "times", "after", "before" } do
    if options[key] and type(options[key]) ~= "number" then
      core.fail("every: " .. key .. ": expected a number, not a " .. type(options[key]))
    end
  end
  lib.check_who(options.on)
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
      sleep(options.mean and exponential(options.mean) or uniform(options.min, options.max))
      if options.when then
        cluster:await(options.when, options.on)
      elseif options.on then
        cluster.there, cluster.some_peers = choose(cluster:pick(options.on)), nil
      end
      if now() > options.before then return end
      local fault = next_fault(options.fault, cluster)
      if fault then cluster:during(fault, args.draw("every: duration", options.duration)) end
      count = count + 1
    end
  end
  if options.times <= 0 then return core.declare(nemesis) end
  return core.declare(core.inherit(nemesis, { options.fault }), nil, { when = options.when })
end

-- Swarm testing: each run draws a random subset of the faults and runs them concurrently, in stormy periods separated
-- by calm ones. One run thus tests a few faults intensively, and many runs cover their combinations.
--   faults = { ... }: faults, or functions(cluster) that return one
--   kinds = 6: the most faults that one run draws
--   most = 2: the most faults that are active at once
--   storm = { 8, 15 }, calm = { 4, 8 }: seconds
--   rest = 3: mean seconds between the faults of one kind; duration = { 1, 5 }: seconds that each lasts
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
              local chosen = cluster:await_leader(2) and next_fault(fault, cluster)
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
