-- Compares the descriptions with what harrow offers. The running program lists its globals, and it lists the valid
-- options when it refuses an unknown one. What only a running cluster can show is read from the tables in the source.
local descriptions = require "reports.api.descriptions"
local list = require "reports.list"
local program = require "tests.docs.api.program"

local UNKNOWN = "{ zzzzzzzzzz = 1 }"
-- These checks ask for their limit first.
local LIMITS = { lag = "entries = 1,", throughput = "at_least = 1,", messages = "per_op = 1,",
  latency = "p50 = 1, p99 = 1, p999 = 1, max = 1," }
local OPTION_LISTS_MIN = 60 -- with fewer, a reworded message has probably blinded this test

local PRINT_GLOBALS = [[
for name, value in pairs(_G) do
  if type(value) ~= "table" then print("@" .. name) end
  for key in pairs(type(value) == "table" and name ~= "_G" and value or {}) do print("@" .. name .. "." .. key) end
end
]]

local function matches(text, pattern)
  local found = {}
  for match in text:gmatch(pattern) do found[#found + 1] = match end
  return found
end

local function names_of(items)
  return list.flat(list.map(items, function(item) return list.flat { { item.name }, item.aliases } end))
end

local function keys_of(api, entry)
  local members = entry.kind == "type" and descriptions.members(api, entry.name) or {}
  local names = names_of(list.flat { descriptions.all_options(api, entry), members })
  return list.map(names, function(name) return name:match("[%w_]+$") end)
end

local function compare(what, real, described)
  for _, name in ipairs(list.without(real, described)) do print(what .. ": " .. name .. " has no description") end
  for _, name in ipairs(list.without(described, real)) do print(what .. ": " .. name .. " does not exist") end
end

local function is_harrows(name)
  local global, key = name:match("([^.]*)%.?(.*)")
  return not _G[global] or key ~= "" and not _G[global][key]
end

local function compare_globals(api, scope, output)
  local described = list.filter(api, function(entry)
    return entry.scope == scope and entry.kind ~= "term" and entry.name:find("^%l")
  end)
  compare(scope, list.filter(matches(output, "@(%S+)"), is_harrows), list.filter(names_of(described), is_harrows))
end

local function check_globals(api)
  -- Most globals of scenarios exist only after their first use.
  local lazy = table.concat(matches(program.read("harness/script/globals.lua"), '%.lua",%s*{(.-)}'), ",")
  compare_globals(api, "scenarios",
    program.printed("for _, name in ipairs {" .. lazy .. "} do assert(_G[name]) end\n" .. PRINT_GLOBALS))
  compare_globals(api, "target-files", program.load("target-files", PRINT_GLOBALS))

  local methods = list.filter(descriptions.members(api, "Cluster"), function(entry) return entry.kind == "function" end)
  compare("Cluster", matches(program.printed('for key in pairs(getmetatable(cluster)) do print("@" .. key) end'),
    "@(%l%S*)"), matches(table.concat(names_of(methods), " ") .. " ", "([%w_]+) "))
end

local function listed_in(message)
  local names = message:match("zzzzzzzzzz'; [%l ]- are:? ([%w_, ]*)")
  return names and matches(names:gsub(" and ", ", "), "[%w_]+")
end

local function check_options(api)
  local calls = list.map(api, function(entry, i)
    if entry.scope ~= "scenarios" or not descriptions.named(entry.parameters, "options") then return end
    if api.types[entry.owner] then return end -- a method hands its options on to a primitive fault, which has more
    local options = "{" .. (LIMITS[entry.name] or "") .. UNKNOWN:sub(2)
    local arguments = list.map(entry.parameters, function(parameter)
      return parameter.name == "options" and options or parameter.optional and "nil" or "1"
    end)
    return ("print(%d, pcall(function() %s(%s) end))"):format(i, entry.name, table.concat(arguments, ", "))
  end)
  local compared = 0
  for i, message in program.printed(table.concat(calls, "\n")):gmatch("(%d+)\t(.-)\n") do
    local entry, real = api[tonumber(i)], listed_in(message)
    if real then
      compare(entry.name, real, keys_of(api, entry))
      compared = compared + 1
    end
  end
  if compared < OPTION_LISTS_MIN then print("only " .. compared .. " functions listed their options") end
end

local function check_fields(api)
  for name, text in pairs {
    Target = "return " .. UNKNOWN,
    Scenario = "return { workload = register {}, " .. UNKNOWN:sub(2),
    ClusterSettings = "return { workload = register {}, cluster = " .. UNKNOWN .. " }",
    ClientSettings = "return { workload = register {}, client = " .. UNKNOWN .. " }",
    NetworkSettings = "return { workload = register {}, network = " .. UNKNOWN .. " }",
  } do
    local type = api.types[name]
    compare(name, listed_in(program.load(type.scope, text)) or {}, keys_of(api, type))
  end
end

-- One description must have all rows of each schema, and of each table of methods.
local function check_rows(api)
  local described = list.map(api, function(entry) return keys_of(api, entry) end)
  for path in program.shell("find targets/runtime harness/script -name '*.c' -o -name '*.def'"):gmatch("%S+") do
    local source = program.read(path)
    local tables = list.flat { matches(source, "struct schema_field [%w_]+%[%] = (%b{})"),
      matches(source, "luaL_Reg methods%[%] = (%b{})"),
      path:find("target_fields%.def$") and { (source:gsub("\nTARGET_FIELD%([%u_]+, ", "{")) } or {} }
    for _, rows in ipairs(tables) do
      local real = matches(rows, '{"(%l[%w_]*)",')
      local nearest = list.sorted(described, function(keys) return #list.without(real, keys) end)[1]
      for _, name in ipairs(list.without(real, nearest)) do print(path .. ": " .. name .. " has no description") end
    end
  end
end

return function(api)
  check_globals(api)
  check_options(api)
  check_fields(api)
  check_rows(api)
end
