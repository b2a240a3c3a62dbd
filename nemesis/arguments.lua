-- Reads the arguments that scenarios pass to the fault library: options, numbers and ranges, and faults. It refuses
-- mistakes with a message that says what to write instead.
local core = ...
local type = type

local missed_by, missed_at -- the last nemesis that got nil for the leader, and when

local function note_if_missed(leader)
  if not leader then missed_by, missed_at = coroutine.running(), now() end
  return leader
end

-- A field that is nil looks like one that is left out. So this warns if the nemesis has just got nil for the leader,
-- and the scenario's text may give nil for one of the missing fields.
local function warn_of_nil_field(what, given)
  if missed_at ~= now() or missed_by ~= coroutine.running() or given.nodes then return end
  local function may_be_nil(field) return not given[field] and core.may_be_nil(field) end
  if not (may_be_nil "from" or may_be_nil "to" or not (given.from or given.to) and may_be_nil "nodes") then return end
  core.warn_of_nil(what .. ": if nodes, from or to is nil here, harrow uses its default, such as all nodes")
end

-- Catches `fault = partition.halves` without parentheses: the function then gets the cluster as its first argument.
local function refuse_cluster(value)
  local class = type(value) == "table" and getmetatable(value)
  if type(class) == "table" and rawget(class, "__name") == "cluster" then
    core.fail("expected a fault, not the function that creates it; call the function, as in partition.halves()")
  end
end

local churns = {} -- the set of the functions that churn {} has returned

local function check_fault(fault)
  if type(fault) == "table" and type(fault.start) == "function" and type(fault[1]) ~= "table" then return fault end
  if churns[fault] then
    core.fail("churn {} is a nemesis, not a fault; list it beside the others: nemesis = { churn {}, every { ... } }")
  end
  if type(fault) == "function" then
    core.fail("expected a fault, not the function that creates it; call the function, as in partition.halves()")
  end
  if type(fault) == "table" and type(fault[1]) == "table" then
    core.fail("expected one fault, not a list; all_of(a, b) combines several faults into one")
  end
  core.fail("expected a fault (a table with start and stop, such as partition.halves()), not a " .. type(fault))
end

local function copy(given)
  local out = {}
  for key, value in pairs(core.with_inherited(given, true)) do out[key] = value end
  return out
end

-- options_of returns a copy of the options with the defaults filled in. It refuses names that have no default, and
-- positional options; the message then shows `example`, or an example made from the defaults. A default of `none` means
-- nil.
local none = {}
local function example_of(key, value)
  if type(value) == "table" and value[1] then value = "{ " .. table.concat(value, ", ") .. " }" end
  if type(value) == "number" or type(value) == "string" then return "{ " .. key .. " = " .. value .. " }" end
end

local function keys_of(given)
  local keys = {}
  for key in pairs(given) do keys[#keys + 1] = key end
  return table.concat(keys, ", ")
end

local function options_of(what, given, defaults, example)
  refuse_cluster(given)
  local out = {}
  for key, value in pairs(defaults) do
    if value ~= none then out[key] = value end
  end
  if given == nil then return out end
  if type(given) ~= "table" or given[1] ~= nil or type(given.start) == "function" then
    for key, value in pairs(defaults) do example = example or example_of(key, value) end
    core.fail(what .. ": options need names" .. (example and ", as in " .. example or "")
      .. "; there are: " .. keys_of(defaults))
  end
  if rawget(defaults, "nodes") then warn_of_nil_field(what, given) end
  for key, value in pairs(given) do
    if rawget(defaults, key) == nil then
      core.fail(what .. ": unknown option '" .. tostring(key) .. "'; there are: " .. keys_of(defaults), given, key)
    end
    out[key] = value
  end
  if getmetatable(given) == nil then return out end
  for key in pairs(defaults) do -- it may inherit options
    if given[key] ~= nil then out[key] = given[key] end
  end
  return out
end

-- Checks that `value` is valid for draw, and returns it.
local function check_range(what, value)
  if type(value) == "table" and (type(value[1]) ~= "number" or type(value[2]) ~= "number") then
    core.fail(what .. ": expected a number or { low, high }")
  end
  if type(value) ~= "number" and type(value) ~= "table" and type(value) ~= "function" then
    core.fail(what .. ": expected a number, not a " .. type(value))
  end
  return value
end

-- Returns a number: `value` itself, a random one from { low, high }, or either of these from a function(cluster).
local function draw(what, value, cluster, nodes)
  if type(value) == "function" then value = value(cluster, nodes) end
  check_range(what, value)
  if type(value) ~= "table" then return value end
  local low, high = value[1], value[2]
  if low == -math.huge or high == math.huge or low - high > 1e-9 then -- uniform rounds to nine digits
    core.fail(what .. ": cannot choose from { " .. low .. ", " .. high
      .. " }; give two finite numbers, the lower first")
  end
  return uniform(low, high)
end

-- For integer fields: returns a function that draws an integer when the fault starts.
local function draw_whole(what, value)
  check_range(what, value)
  return function()
    local drawn = draw(what, value)
    return type(value) == "number" and drawn or math.tointeger(drawn // 1)
  end
end

-- Fails if there are more arguments than `parameters`.
local function refuse_surplus(name, parameters, ...)
  if select(#parameters + 1, ...) ~= nil then
    core.fail(name .. ": too many arguments; write " .. name .. "(" .. table.concat(parameters, ", ") .. ")")
  end
end

local selects_nodes = { who = true, from = true, to = true } -- names of parameters
local defaults_of_who = { -- where it is not a random node
  ["cluster:without"] = "no node", ["cluster:await"] = "all nodes", ["cluster:start_node"] = "all nodes",
  ["cluster:resume"] = "all nodes", ["partition.bridge"] = "a follower", ["partition.one_way"] = "the default",
  ["partition.link"] = "the default",
}

-- Warns if nil is passed for a selection of nodes. Leaving the argument out is no mistake.
local function warn_of_nil(name, parameters, ...)
  for i = 1, math.min(#parameters, select("#", ...)) do
    if selects_nodes[parameters[i]] and select(i, ...) == nil then
      core.warn_of_nil(("%s: got nil for a node, and selects %s instead")
        :format(name, rawget(defaults_of_who, name) or "a random node"))
    end
  end
end

-- Wraps f so that it refuses surplus arguments instead of ignoring them. `name` is its name in scenarios.
local function strict(name, f, owner)
  local parameters = core.parameters(f)
  return core.guarded(f, function(...)
    if owner and ... == owner then core.fail("write " .. name .. "(...), with a dot") end
    local result = f(...) -- first, because its own errors are more specific
    refuse_surplus(name, parameters, ...)
    warn_of_nil(name, parameters, ...)
    return result
  end, #parameters, owner)
end

-- Makes all functions of a library table strict.
local function library(name, functions)
  for key, f in pairs(functions) do functions[key] = strict(name .. "." .. key, f, functions) end
  return { [name] = functions }
end

-- Methods refuse surplus arguments, and calls without a colon, such as cluster.kill("leader").
local function strict_method(class, name, method)
  local parameters = core.parameters(method)
  table.remove(parameters, 1) -- self
  return core.guarded(method, function(self, ...)
    if getmetatable(self) ~= class then core.fail("write cluster:" .. name .. "(...), with a colon") end
    refuse_surplus("cluster:" .. name, parameters, ...)
    warn_of_nil("cluster:" .. name, parameters, ...)
    return method(self, ...)
  end, #parameters + 1, nil, class)
end

return {
  note_if_missed = note_if_missed, warn_of_nil_field = warn_of_nil_field, refuse_cluster = refuse_cluster,
  churns = churns, check_fault = check_fault, copy = copy, none = none, options_of = options_of,
  check_range = check_range, draw = draw, draw_whole = draw_whole, strict = strict, library = library,
  strict_method = strict_method,
}
