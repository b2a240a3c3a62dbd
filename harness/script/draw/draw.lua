-- How the generator decides, and what it is given: the target and --set. The other files pass that around as `d`.
--
-- Each decision has a name, and its random numbers depend only on the seed and that name (loader/streams.c). Within a
-- decision, `pick`, `choose` and `chance` take these numbers in turn.
--
-- What can be chosen stands in tables. A row is a fault, a situation, a workload or a kind of run:
--   name       for --set
--   weight     how often it is chosen, relative to the others; by default 1
--   weight_if  { CONDITION = weight }: its weight if that condition holds; at most one may hold
--   needs      conditions that must hold: keys of d.conditions, or features that supports() knows
--   uses       the faults that it has as parts; one that --set faults excludes is generated nowhere
--   make       returns the row's part of the scenario, as data (data.lua)
local core = ...
local decide, words = core.decide, core.words
local Draw = { decide = decide }
Draw.__index = Draw

local COLD_WEIGHT = 1 / 12 -- d:swarm spreads the weights widely, so this only halves the restarts

local function pick(...) return choose { ... } end
Draw.pick = pick

-- Like pick, but it skips what is false, so that an argument can be `condition and value`.
function Draw.either(...) return choose(core.without({ ... }, false)) end

function Draw.one_of(name, ...) return decide(name, pick, ...) end
function Draw.odds(name, p) return decide(name, chance, p) end

-- Returns what --set gives for the name, or else one of the values.
function Draw.setting(name, ...) return param(name, decide(name, pick, ...)) end

-- The same for a field of the scenario that is no parameter of the hunt.
function Draw.field(name, ...)
  local text = given(name) and param(name, "")
  if not text then return decide(name, pick, ...) end
  if text == "true" or text == "false" then return text == "true" end
  local low, high = text:match "^{(.*),(.*)}$"
  return tonumber(text) or tonumber(low) and tonumber(high) and { tonumber(low), tonumber(high) } or text
end

-- Returns `value`, but at least `times` what --set gives for `name`.
function Draw.at_least(name, times, value) return math.max(value, times * (tonumber(given(name)) or 0)) end

function Draw.where(rows, condition)
  local found = {}
  for _, row in ipairs(rows) do found[#found + 1] = condition(row) and row or nil end
  return found
end

-- Returns `fields`, which from now on takes the fields that it lacks from `base`.
function Draw.extend(base, fields) return setmetatable(fields, { __index = base }) end

function Draw.refuse_if(is_wrong, message) if is_wrong then error("--set " .. message, 0) end end

-- `defaults` replaces the defaults of some parameters. Its field `written` is the user's table, for error lines.
function Draw.new(defaults)
  local d = setmetatable({ defaults = defaults or {}, parameter_of = {} }, Draw)
  -- The names of the rows that this seed uses, by parameter. The hunt compares those of the seeds that fail alike.
  d.choices = { faults = {} }
  -- A scenario can set the timeouts of a bundled protocol. Runs of other targets also cost a thousand times as much.
  d.bundled = supports "cluster"
  -- With process=true. Cheaper runs test the protocol, so these aim at connections and files.
  d.bundled_process = d.bundled and supports "preempt"
  d.wanted_faults, d.excluded_faults = d:selection "faults"
  d.any_fault, d.avoid = not d.wanted_faults, param("known_bugs", "find") == "avoid"
  d.conditions = { bundled = d.bundled, third_party = not d.bundled, bundled_process = d.bundled_process,
    simulator = d.bundled and not d.bundled_process, known_bugs = not d.avoid, any_fault = d.any_fault }
  return d
end

function Draw:assume(conditions)
  for name, holds in pairs(conditions) do self.conditions[name] = holds and true end
end

-- Reads what the target states, as the last use_settings() has left it.
function Draw:look_at_target()
  self.stated, self.forgets = target_facts(), supports "forgets"
  self:assume { durable = not self.forgets, application = self.stated.services ~= nil,
    slow_start = self.stated.slow_start == true, one_cluster = not self.stated.services,
    honest_bundled = self.bundled and not self.stated.byzantine }
end

-- Reads a parameter such as faults=kill,cut or faults=-kill. Returns the set of the names that it asks for, or nil for
-- all; the set of those that it excludes; and all names in their order.
function Draw:selection(parameter)
  local wanted, excluded, names, any = {}, {}, {}, false
  local default = self.defaults[parameter]
  local list = param(parameter, default or "any")
  local only_excludes = not ("," .. list):find(",[^-]")
  if default and only_excludes then list = default .. "," .. list end
  for minus, name in list:gmatch("(%-?)([^,]*)") do
    if minus == "-" then excluded[name] = true elseif name == "any" then any = true else wanted[name] = true end
    names[#names + 1] = (excluded[name] or wanted[name]) and name or nil
  end
  return not any and next(wanted) and wanted or nil, excluded, names
end

function Draw:holds(needs)
  if not needs then return true end
  for _, name in ipairs(words(needs)) do
    if self.conditions[name] == false or self.conditions[name] == nil and not supports(name) then return false end
  end
  return true
end

local part_needs = { kill = "restarts", stop = "restarts", power = "restarts syncs fuse", stall = "syncs" }

-- Whether these faults can be parts of another.
function Draw:may_use(parts)
  if not parts then return true end
  for _, name in ipairs(words(parts)) do
    if self.excluded_faults[name] or not self:holds(part_needs[name]) then return false end
  end
  return true
end

-- Whether this fault can stand by itself.
function Draw:wants(name) return (self.any_fault or self.wanted_faults[name] ~= nil) and self:may_use(name) end

function Draw:allows(row) return not row.is_unfit and self:holds(row.needs) and self:may_use(row.uses) end

-- Returns the allowed rows that the parameter selects. With `optional`, there may be none.
function Draw:offered(rows, parameter, optional)
  local wanted, excluded, named = self:selection(parameter)
  local known, names, out = {}, {}, {}
  for _, row in ipairs(rows) do
    known[row.name], self.parameter_of[row] = true, parameter
    if self:allows(row) then
      names[#names + 1] = row.name
      if (not wanted or wanted[row.name]) and not excluded[row.name] then out[#out + 1] = row end
    end
  end

  local function refuse(message)
    Draw.refuse_if(given(parameter), parameter .. "=" .. message)
    core.fail("anything: " .. parameter .. "=" .. message, self.defaults.written, parameter)
  end
  for _, name in ipairs(named) do
    local means_none = optional and name == "none" and #named == 1
    if not (core.contains(names, name) or excluded[name] and known[name] or means_none) then
      refuse(("%s%s: this target and cluster have %s"):format(excluded[name] and "-" or "", name,
        #names > 0 and table.concat(names, ", ") or "none"))
    end
  end
  if #out == 0 and not optional then refuse(param(parameter, self.defaults[parameter] or "any") .. " leaves none") end
  self.choices[parameter] = self.choices[parameter] or {}
  return out
end

function Draw:weight(row)
  if not row.weight_if then return row.weight or 1 end
  for condition, weight in pairs(row.weight_if) do
    if self:holds(condition) then return weight end
  end
  return row.weight or 1
end

-- Returns the factor for the weight of a row in an episode. A node that starts slowly should mostly stay warm.
function Draw:warmth(row)
  local starts_node = row.crashes or row.may_crash or row.starts == "members"
  return starts_node and self.conditions.slow_start and COLD_WEIGHT or 1
end

local function race(d, rows, weight_of)
  local winner, best = nil, math.huge
  for _, row in ipairs(rows) do
    local time = decide(row.name, exponential, 1) / (weight_of and weight_of(row) or d:weight(row))
    if time < best then winner, best = row, time end
  end
  return winner
end

-- Returns one of the rows, in proportion to their weights or to weight_of(row); or nil if there is none.
--
-- Each row draws an exponential time with its weight as the rate, and the first one wins. A row's time depends only on
-- its own name. So a new row takes over the decisions that it wins, and all others stay as they were.
function Draw:choose(name, rows, weight_of) return decide(name, race, self, rows, weight_of) end

-- Returns a weight_of() with which a few rows, other ones in each seed, win most decisions. Many kinds of faults would
-- mask each other (Groce et al., Swarm Testing, ISSTA 2012). No row's weight depends on which others exist.
function Draw:swarm(name, rows, weight_of)
  local weights = {}
  for _, row in ipairs(rows) do
    local weight = (weight_of and weight_of(row) or self:weight(row))
      / math.max(decide(name .. " " .. row.name, exponential, 1), 1e-9)
    weights[row] = weight * math.sqrt(weight)
  end
  return function(row) return weights[row] end
end

-- Notes that this seed uses the row, and returns it.
function Draw:use(row)
  if self.parameter_of[row] then self.choices[self.parameter_of[row]][row.name] = true end
  for _, part in ipairs(words(row.uses or "")) do self.choices.faults[part] = true end
  return row
end

function Draw:make(name, row, ...) return decide(name, self:use(row).make, ...) end

-- `recovery` is a promise for short faults. A node that backs off may need as long again as they have lasted. A target
-- without that promise gets a generous time.
function Draw.settle_time(timeout, faulty_time, recovery)
  return math.ceil(recovery and recovery + faulty_time or 30 + 40 * timeout)
end

-- Returns the fewest and the most nodes that a cluster may have.
function Draw:size_limits()
  local sizes = self.stated.sizes or { 1, 15 }
  return sizes[1], sizes[#sizes]
end

-- Returns the election timeout of a third-party system, which sets the pace of the faults. One that states only its
-- failover may take ten timeouts for it. The default of `failover` is an upper limit, and says nothing about the pace.
function Draw.stated_timeout(stated)
  local usual_timeout = 1.0
  return stated.election_timeout or stated.failover and stated.failover / 10 or usual_timeout
end

-- A task with an empty list of arguments is only for scenarios that pass their own.
function Draw:tasks()
  return Draw.where(param("upkeep", not self.avoid) and upkeep_tasks() or {}, function(task)
    local listed = core.task_arguments(task)
    return not listed or #listed > 0
  end)
end

return Draw
