-- Generates the episodes of a run (nemesis/episodes.lua): a situation from one table, and strikes from two others, of
-- triggers and of faults. Every combination can occur. scenario.lua explains `run`.
local core = ...
local Draw = core.import("harness/script/draw/draw.lua")
local data = core.import("harness/script/draw/data.lua")
local situations = core.import("nemesis/situations.lua")
local decide, pick, odds, one_of, where = Draw.decide, Draw.pick, Draw.odds, Draw.one_of, Draw.where
local process, partition, disk = data.calls "process", data.calls "partition", data.calls "disk"
local episodes = {}

-- Times are in election timeouts.
episodes.PATIENCE = 8
local FEARED = 6 -- the factor for the weight of what the workload fears
local EPISODES_ALIKE = 5 -- a run after a slow start stands for several seeds, so it gets new weights after so many
local SHORTEST_MILD = 0.5 -- a shorter loss or delay would hit hardly any message

-- Returns a time between the limits, such that each power of ten is equally likely.
local function spread(x, low, high)
  local steps = {}
  repeat steps[#steps + 1], low = low, 2 * low until low >= high
  return x:T(math.min(choose(steps) * uniform(1, 2), high))
end

-- When a strike begins. `make` returns the fields `when` and `at`.
local triggers = {
  { name = "distance", weight = 5, make = function(x) return { at = spread(x, 0.002, 2) } end },
  { name = "ahead", weight = 3, is_relative = true, make = function(x) return { at = -spread(x, 0.002, 1) } end },
  { name = "end", weight = 2, is_relative = true,
    make = function(x) return { when = "done", at = chance(0.5) and spread(x, 0.002, 0.5) or nil } end },
  { name = "send", weight = 1, needs = "io_steps fuse known_bugs",
    make = function() return { when = "after send " .. pick(1, 1, 2, 3, 4, 6, 9) } end },
  { name = "disk", weight = 4, needs = "io_steps fuse syncs known_bugs", is_on_disk = true, make = function()
    local step = pick("sync", "sync", "sync", "rename", "rename", "unlink")
    local count = step == "sync" and pick(1, 1, 2, 2, 3, 4, 5, 7) or pick(1, 1, 1, 2, 3)
    return { when = ("%s %s %d"):format(pick("before", "after"), step, count) }
  end },
  { name = "moment", weight = 2, weight_if = { simulator = 5 }, needs = "moments", make = function(x, moments)
    return { when = choose(moments), on = "anyone", at = chance(0.3) and spread(x, 0.002, 0.2) or nil }
  end },
}

-- How a situation takes a node away. The names are those of faults.lua.
local absences = {
  { name = "cut", weight = 4, needs = "links", make = function() return partition.isolate("there") end },
  { name = "kill", weight = 3, needs = "durable", crashes = true, make = function() return process.kill("there") end },
  { name = "power", needs = "durable", crashes = true,
    make = function() return disk.power_loss("there", { keep = pick(0, 0.3, 0.9) }) end },
  { name = "stop", needs = "durable", crashes = true, make = function() return process.terminate("there") end },
  { name = "pause", needs = "known_bugs", make = function() return process.pause("there") end },
}

-- A maintenance task can disturb a situation as a fault does.
local task = { name = "task", strikes = 4, make = function(x) return data.calls().upkeep(choose(x.d:tasks()),
  "there") end }

local function absences_for(d, situation)
  return where(absences, function(row)
    return d:wants(row.name) and d:holds(row.needs) and (row.crashes or not situation.crashes)
  end)
end

function episodes.can_strike(row) return row.make and not row.is_episode and row.name ~= "moment" end

local function weigh_tables(plan)
  local d = plan.d
  plan.fault_weight = d:swarm("fault", plan.faults, function(row) return row.strikes or 1 end)
  plan.situation_weight, plan.trigger_weight = d:swarm("situation", plan.situations), d:swarm("trigger", plan.triggers)
  return plan
end

-- Returns the tables of one run, each with its weights, and what else its episodes share.
function episodes.new_plan(d, x, faults, moments, fears, has_changes)
  d:assume { changes = d:holds "membership" }
  local offered = where(d:offered(situations, "situations"), function(row)
    if row.starts == "members" and not has_changes then return false end
    return (not row.uses or d:wants(row.uses)) and not (row.away and #absences_for(d, row) == 0)
  end)
  Draw.refuse_if(#offered == 0, ("situations=%s needs other faults, or members=true"):format(given "situations"))
  if d:holds "maintains" then faults = { task, table.unpack(faults) } end
  local usable = where(triggers, function(row) return d:holds(row.needs) end)
  return weigh_tables { d = d, x = x, moments = moments, fears = fears or {}, faults = faults, situations = offered,
    triggers = usable }
end

-- A strike that `overlaps` the next episode is long, so that it is still there when that situation has been prepared.
local function draw_strike(plan, situation, overlaps)
  local d, x = plan.d, plan.x
  local trigger = d:choose("trigger", where(plan.triggers, function(row)
    return situation.provoke or not row.is_relative
  end), plan.trigger_weight)
  local row = d:choose("fault", plan.faults, function(row)
    -- What a step has left on the disk matters only if the node goes no further.
    local fits = trigger.is_on_disk and (row.crashes or row.name == "disk") and 8
      or plan.fears[row.name] and FEARED or 1
    return fits * plan.fault_weight(row) * d:warmth(row)
  end)

  local strike = decide("time", trigger.make, x, plan.moments)
  strike.on = strike.on or one_of("role", "actor", "actor", "actor", "actor", "partner", "partner", "partner",
    "bystander")
  strike.lasts = decide("length", spread, x, overlaps and 2 or row.mild and SHORTEST_MILD or 0.02, overlaps and 16 or 6)
  if (strike.at or 0) < 0 then strike.lasts = data.rounded(strike.lasts - strike.at) end
  strike.fault = d:make("form", row, x)
  return strike
end

-- The same fault again, while the node still deals with the first one.
local function draw_echo(x, strike)
  local echo = data.merge({}, strike)
  echo.at = data.rounded((strike.at or 0) + (strike.lasts < x:T(0.5) and strike.lasts or 0) + spread(x, 0.02, 1))
  return echo
end

local function draw_situation(plan, rows, is_idle)
  local d, row = plan.d, plan.d:use(plan.d:choose("situation", rows, function(row)
    return (plan.fears[row.name] and FEARED or 1) * plan.situation_weight(row) * plan.d:warmth(row)
  end))
  local episode, tasks = { situation = row.name, actor = row.actors and decide("actor", choose, row.actors) }, d:tasks()
  if row.away then
    local absence = d:choose("absence", absences_for(d, row), function(one) return d:weight(one) * d:warmth(one) end)
    d.choices.faults[absence.name] = true
    episode.absence, episode.away = decide("form", absence.make), decide("away", spread, plan.x, table.unpack(row.away))
  end
  if row.name == "election" and d:holds "io_steps fuse syncs durable" then episode.candidacy = "before sync" end
  -- After a compaction, a node that lacks entries needs a snapshot.
  if tasks[1] and (row.name == "task" or odds("compacts", is_idle and 0.6 or 0.25)) then
    episode.task = decide("task", choose, tasks)
  end
  if row.starts == "members" then episode.keep_running = odds("keep running", 0.5) or nil end
  return episode, row
end

local function draw_episode(plan, rows, is_last)
  local is_idle = plan.may_idle and odds("idle", 0.25)
  local episode, situation = draw_situation(plan, rows, is_idle)
  -- Some bugs need several steps without any healing between them.
  local overlaps = not is_last and odds("overlaps", 0.3)
  episode.strikes = {}
  for i = 1, one_of("strikes", 1, 1, 1, 2, 2, 3) do
    episode.strikes[i] = decide("strike " .. i, draw_strike, plan, situation, overlaps and i == 1)
  end
  if odds("has an echo", 0.2) then
    table.insert(episode.strikes, decide("echo", draw_echo, plan.x, episode.strikes[#episode.strikes]))
  end
  episode.idle = is_idle or nil
  if overlaps then episode.look = false end
  return episode
end

-- Returns a call of episodes {} with these options, and so many episodes.
function episodes.draw(plan, count, options)
  local changes = where(plan.situations, function(row) return row.starts == "members" end)
  for i = 1, count do -- a run with membership changes has at least one
    if plan.d:holds "slow_start" and i % EPISODES_ALIKE == 0 then decide("weights " .. i, weigh_tables, plan) end
    options[i] = decide("episode " .. i, draw_episode, plan, i == 1 and changes[1] and changes or plan.situations,
      i == count)
  end
  options.patience, options.optional = plan.x:T(episodes.PATIENCE), true
  return data.calls().episodes(options)
end

return episodes
