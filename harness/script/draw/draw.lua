-- What a draw is given: the target and --set. The other files of this directory pass it around as `d`, and use it to
-- select rows from their tables. scenario.lua draws a whole scenario, and anything.lua only the faults for a written
-- one. No step keeps its results in `d`. Only d.choices grows, and no step reads that.
--
-- A row is a fault, a workload, a procedure or a classic experiment:
--   name       for --set
--   weight     how often it is drawn, relative to the others; by default 1
--   weight_if  { CONDITION = weight }: its weight if that condition holds
--   needs      conditions that must hold: keys of d.conditions, or features that supports() knows
--   uses       the faults that it has as parts; one that --set faults excludes is drawn nowhere
--   forms      pieces of code (code.lua), of which each use takes one
--
-- The forms of faults have tags: `power` for a power loss, `writes` for a fault that needs writes to hit, `destroy` and
-- `preempt`. `undeclared_disk` is a disk fault inside a function.
--
-- Tests and the manual name seeds. A new row, or another order of the random numbers, changes what these draw.
local core = ...
local text = core.import("harness/script/draw/code.lua")

local Draw = {}

-- `defaults` replaces the defaults of some parameters. Its field `written` is the user's table, for error lines.
function Draw.new(defaults)
  local d = text.extend(Draw, { defaults = defaults or {} })
  -- The names of the rows that this seed uses, by parameter. The hunt compares those of the seeds that fail alike.
  d.choices = { faults = {} }
  -- A scenario can set the timeouts of a bundled protocol. Runs of other targets also cost a thousand times as much.
  d.bundled = supports "cluster"
  -- With process=true. Cheaper runs test the protocol, so these aim at connections and files.
  d.bundled_process = d.bundled and supports "preempt"
  d.wanted_faults, d.excluded_faults = d:selection "faults"
  d.any_fault, d.avoid = not d.wanted_faults, param("known_bugs", "find") == "avoid"
  d.conditions = { bundled = d.bundled, third_party = not d.bundled, bundled_process = d.bundled_process,
    honest_bundled = d.bundled, known_bugs = not d.avoid }
  return d
end

-- Returns a `d` that also describes the target, as the last use_settings() has left it.
function Draw:with_target() return text.extend(self, { stated = target_facts(), forgets = supports "forgets" }) end

-- Returns a `d` that also knows these conditions.
function Draw:with(conditions) return text.extend(self, { conditions = text.extend(self.conditions, conditions) }) end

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
  for _, name in ipairs(core.words(needs)) do
    if self.conditions[name] == false or self.conditions[name] == nil and not supports(name) then return false end
  end
  return true
end

local part_needs = { kill = "restarts", stop = "restarts", power = "restarts syncs fuse", stall = "syncs" }

function Draw:may_use(parts)
  if not parts then return true end
  for _, name in ipairs(core.words(parts)) do
    if self.excluded_faults[name] or not self:holds(part_needs[name]) then return false end
  end
  return true
end

function Draw:allows(row)
  return not (row.forms and #row.forms == 0) and self:holds(row.needs) and self:may_use(row.uses)
end

local function weight_of(d, row)
  local condition = row.weight_if and next(row.weight_if)
  return condition and d:holds(condition) and row.weight_if[condition] or row.weight or 1
end

-- Returns the allowed rows that the parameter selects. Each is repeated as often as its weight says, but only after all
-- others have had their turn. With `optional`, there may be none.
function Draw:offered(rows, parameter, optional)
  local wanted, excluded, named = self:selection(parameter)
  local known, names, out, turns_left = {}, {}, {}, {}
  for _, row in ipairs(rows) do
    known[row.name] = true
    if self:allows(row) then
      names[#names + 1] = row.name
      if (not wanted or wanted[row.name]) and not excluded[row.name] then out[#out + 1] = row end
    end
  end
  for _, row in ipairs(out) do -- this also visits the rows that it appends
    row.parameter, turns_left[row] = parameter, (turns_left[row] or weight_of(self, row)) - 1
    if turns_left[row] > 0 then out[#out + 1] = row end
  end

  local function refuse(message)
    if given(parameter) then error("--set " .. parameter .. "=" .. message, 0) end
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

-- Notes that this seed uses the row, and returns it.
function Draw:use(row)
  if row.parameter then self.choices[row.parameter][row.name] = true end
  for _, part in ipairs(core.words(row.uses or "")) do self.choices.faults[part] = true end
  return row
end

function Draw:form_of(row) return choose(self:use(row).forms) end

-- `recovery` is a promise for short faults. A node that backs off may need as long again as they have lasted. A target
-- without that promise gets a generous time.
function Draw.settle_time(timeout, time, recovery)
  return math.ceil(recovery and recovery + time or 30 + 40 * timeout)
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

-- Returns the seed's position, from 1, in a cycle of this length. It uses no random number, so a feature that is drawn
-- at some positions changes no other seed.
function Draw.turn(length)
  local positions = {}
  for i = 1, length do positions[i] = i end
  return in_turn(positions)
end

-- Like in_turn, but it counts only the seeds without a classic experiment, if d.ordinal is their number.
function Draw:in_turn(list) return self.ordinal and list[(self.ordinal - 1) % #list + 1] or in_turn(list) end

-- Whether the seed is one of the last `count` in each cycle. Features combine, since the lengths are primes.
function Draw.has_turn(count, length) return Draw.turn(length) > length - count end

function Draw.where(rows, condition)
  local found = {}
  for _, row in ipairs(rows) do found[#found + 1] = condition(row) and row or nil end
  return found
end

-- Returns `value`, but at least `times` what --set gives for `name`.
function Draw.at_least(name, times, value) return math.max(value, times * (tonumber(given(name)) or 0)) end

-- Returns the source text of a field of the scenario: what --set gives, or else `default`.
function Draw.field(name, default)
  local set = given(name) and param(name, "")
  if not set then return tostring(default) end
  return (tonumber(set) or set == "true" or set == "false") and set or text.quoted(set)
end

return Draw
