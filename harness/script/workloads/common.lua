-- Helpers for the workloads: options, leases, retries.
local core = ...
local run = core.import("harness/script/generators/generator_run.lua")
local gen = core.import("harness/script/generators/generator_clients.lua")
local needs = core.import("harness/script/workloads/needs.lua")
local common = { gen = gen, generator = run.generator, reserve = run.reserve_evenly }

local COUNT_MAX = 1000000
local SECONDS_MAX = 100000000 -- small multiples of it still fit in 64 bits of nanoseconds
local FINAL_SLEEP_MAX = 100 -- seconds; the final phase ends after 120 s without progress

-- The minimum and maximum of each option that may be fractional. A TTL is sent in milliseconds.
local limits = {
  rate = { 0.001, COUNT_MAX }, compact = { 0, 1 }, converge = { 0, FINAL_SLEEP_MAX },
  transactional = { 0, 1 }, aborts = { 0, 1 },
  ttl = { 0.001, SECONDS_MAX }, visible_after = { 0.001, SECONDS_MAX },
  hold = { 0, SECONDS_MAX }, pause = { 0, SECONDS_MAX }, reign = { 0, SECONDS_MAX }, within = { 0, SECONDS_MAX },
}

-- Validates an option. For an integer option, `default` is { default, minimum, maximum }.
local function check_value(workload, given, field, default)
  local what, value = workload .. ": " .. field, given[field]
  if type(default) == "table" then
    local min, max = default[2], default[3] or COUNT_MAX
    if math.type(value) == "integer" and value >= min and value <= max then return end
    core.fail(("%s must be a whole number from %d to %d, not %s"):format(what, min, max, tostring(value)), given, field)
  end
  if type(value) ~= type(default) then
    core.fail(what .. " must be a " .. type(default) .. ", not a " .. type(value), given, field)
  end
  if type(value) ~= "number" or (field == "rate" and value == 0) then return end
  local min, max = table.unpack(limits[field])
  if value >= min and value <= max then return end
  core.fail(("%s must be a number from %g to %d, not %s"):format(what, min, max, tostring(value)), given, field)
end

-- Returns the fields of `given`, with those that it inherits if they are keys of `known`.
local function given_fields(given, known)
  if getmetatable(given) == nil then return given or {} end
  local all = {}
  for field in pairs(known or {}) do all[field] = given[field] end
  for field, value in pairs(given) do all[field] = value end
  return all
end

-- Validates the table `given`, and returns it with defaults filled in. `example` shows a correct call.
function common.fields(name, defaults, given, example)
  given = given or {}
  if type(given) ~= "table" or given[1] ~= nil then
    core.fail(name .. " expects a table with named fields, as in " .. example)
  end
  local options, known = {}, {}
  for field, default in pairs(defaults) do
    options[field] = type(default) == "table" and default[1] or default
    known[#known + 1] = field
  end
  for field, value in pairs(given_fields(given, defaults)) do
    if defaults[field] == nil then
      local nearest = core.nearest(tostring(field), known)
      table.sort(known)
      core.fail(name .. ": unknown field '" .. tostring(field) .. "'; "
        .. (nearest and "did you mean '" .. nearest .. "'?" or "the fields are " .. table.concat(known, ", ")),
        given, field)
    end
    check_value(name, given, field, defaults[field])
    options[field] = value
  end
  return options
end

local built_options -- of the workload that is being built; it may build another one, which does not count

-- Like common.fields, for a workload, which always has the option `clients`.
function common.options(name, defaults, given)
  defaults.clients = defaults.clients or { 10, 1, 4096 }
  if type(given) == "table" and rawget(given, "surge") ~= nil then
    core.fail(name .. ": surge is a field of the scenario; write it next to workload, not inside it", given, "surge")
  end
  local options = common.fields(name, defaults, given, name .. " { clients = 3 }")
  if options.watchers and options.watchers >= options.clients then
    core.fail(("%s: of %d clients, at most %d can watch, not %d"):format(name, options.clients, options.clients - 1,
      options.watchers))
  end
  built_options = built_options or options
  return options
end

-- For a workload that cannot run as a closed loop.
function common.require_rate(name, options)
  if options.rate == 0 then
    core.fail(("%s: rate must be a number from %g to %d, not 0"):format(name, table.unpack(limits.rate)))
  end
  return options
end

-- Returns a function that tells whether these tables still have the fields that they have now.
local function watch_fields(...)
  local copies = {}
  for _, t in ipairs { ... } do
    copies[#copies + 1] = { t, {} }
    for field, value in pairs(t) do copies[#copies][2][field] = value end
  end
  return function()
    for _, pair in ipairs(copies) do
      for side = 1, 2 do
        for field, value in pairs(pair[side]) do
          if pair[3 - side][field] ~= value then return false end
        end
      end
    end
    return true
  end
end

-- Wraps the workloads of a file to record how they are called, so that a hunt can write the call into a scenario. The
-- loader applies --set with a workload's `options` and `with`, which builds it again with one other option. That would
-- lose what a scenario has changed in the workload, so a changed one has no options.
function common.library(workloads, prefix)
  local out = {}
  for name, make in pairs(workloads) do
    out[name] = function(given)
      built_options = nil
      local workload, fields = make(given), {}
      local own_options, is_unchanged = built_options, nil
      given = given_fields(given, own_options)
      workload.needs = needs.of((prefix or "") .. name, own_options)
      function workload.options() return is_unchanged() and own_options or {} end
      function workload.with(option, number)
        if option == "clients" and number == own_options.watchers then return workload end -- all of them watch
        local changed = {}
        for field, value in pairs(given) do changed[field] = value end
        changed[option] = math.tointeger(number) or number
        return out[name](changed)
      end
      is_unchanged = watch_fields(workload, workload.checks or {}, workload.recipes and workload.recipes.by_name)
      for field, value in pairs(given) do fields[#fields + 1] = " " .. field .. " = " .. tostring(value) end
      local options = " {" .. table.concat(fields, ",") .. (#fields > 0 and " }" or "}")
      core.sources[workload.body] = (prefix or "") .. name .. options
      return workload
    end
  end
  return out
end

common.TRIES = 10 -- attempts of an operation that keeps conflicting with others

-- Grants a lease with a unique name, and returns the name.
function common.grant_lease(store, prefix, ms)
  local memory = store.memory
  memory.leases = (memory.leases or 0) + 1
  local lease = prefix .. store.process .. "-" .. memory.leases
  store:txn { { "grant", lease, ms } }
  return lease
end

-- Tries the operation until it succeeds, at most five times.
function common.until_ok(op)
  return common.gen.until_ok(common.gen.repeated(5, common.gen.synchronize(op)))
end

-- Waits for leases to expire, but not for so long that harrow would stop the final phase before its operations.
function common.final_sleep(seconds)
  return gen.sleep(math.min(seconds, FINAL_SLEEP_MAX))
end

function common.compact(store, op)
  store:txn { { "compact", "", op.value } }
end

function common.milliseconds(seconds)
  return math.floor(seconds * 1000 + 0.5)
end

function common.later(ctx, seconds)
  return ctx.now + core.nanoseconds(seconds, "a pause")
end

-- `--set known_bugs=avoid` leaves out what triggers the bugs of docs/reference/targets.md, so that others can be found.
function common.avoids_known_bugs()
  return param("known_bugs", "find") == "avoid"
end

return common
