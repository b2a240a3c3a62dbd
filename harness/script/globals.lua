-- The globals that scenarios get from library modules, and the errors for names that do not exist.
local core = ...
local concat, format = table.concat, string.format
local getmetatable, ipairs, pairs, rawget, rawset = getmetatable, ipairs, pairs, rawget, rawset
local setmetatable, tostring, type = setmetatable, tostring, type

-- The globals of each module. Most modules are loaded only when a scenario first uses them, which makes loading faster.
local modules = {
  { "nemesis/schedule.lua", { "every", "swarm", "all_of", "staggered" }, preloaded = true },
  { "nemesis/partition.lua", { "partition" }, preloaded = true },
  { "nemesis/network.lua", { "network" }, preloaded = true },
  { "nemesis/process.lua", { "process" }, preloaded = true },
  { "nemesis/clock.lua", { "clock" }, preloaded = true },
  { "nemesis/disk.lua", { "disk" }, preloaded = true },
  { "nemesis/timeline.lua", { "timeline" } },
  { "nemesis/episodes.lua", { "episodes" } },
  { "nemesis/dns.lua", { "dns" } },
  { "nemesis/churn.lua", { "churn" } },
  { "nemesis/upkeep.lua", { "upkeep" } },
  { "nemesis/operators.lua", { "operator", "restored" } },
  { "nemesis/steps.lua", { "steps" } },
  { "harness/script/experiments/experiment.lua", { "experiment" } },
  { "harness/script/draw/anything.lua", { "anything", "drawn_faults" } },
  { "harness/script/draw/scenario.lua", { "drawn_scenario" } },
  { "harness/script/generators/generator_run.lua", { "gen", "generator" } },
  { "harness/script/workloads/maelstrom_scenarios.lua", { "maelstrom" } },
  { "harness/script/workloads/transactions.lua", { "bank", "config", "write_skew", "long_fork" } },
  { "harness/script/workloads/queues.lua", { "queue", "jobs" } },
  { "harness/script/workloads/logs.lua", { "log" } },
  { "harness/script/workloads/locks.lua", { "lock", "election" } },
  { "harness/script/workloads/leases.lua", { "leases", "heartbeats" } },
  { "harness/script/workloads/revisions.lua", { "revisions" } },
  { "harness/script/workloads/progress.lua", { "progress" } },
  { "harness/script/workloads/watches.lua", { "watch", "registry", "history" } },
}
local libraries = { "partition", "network", "process", "clock", "disk", "gen" }
local refused = { "io", "os", "package", "debug", "load", "loadfile", "dofile", "warn", "collectgarbage" }
local selectors = { "leader", "follower", "followers", "minority", "majority", "some", "all" }

local function fail(...) core.fail(format(...)) end

local function names_in(t)
  local names = {}
  for name in pairs(t) do
    if type(name) == "string" then names[#names + 1] = name end
  end
  return names
end

-- Explains mistakes such as partition.half and partition("halves").
local function guard(library, title)
  local function index(_, name)
    if type(name) ~= "string" then return end
    local nearest = core.nearest(name, names_in(library))
    if nearest then fail("%s has no '%s'; did you mean %s.%s?", title, name, title, nearest) end
    fail("%s has no '%s'; it has: %s", title, name, concat(names_in(library), ", "))
  end
  local function call(_, name)
    local nearest = core.nearest(type(name) == "string" and name or "", names_in(library))
    if nearest then fail("%s is a table of functions: write %s.%s()", title, title, nearest) end
    fail("%s is a table of functions; call one of them, as in %s.NAME(), where NAME is one of: %s", title, title,
      concat(names_in(library), ", "))
  end
  setmetatable(library, { __index = index, __call = call, __metatable = false })
end

local file_of = {} -- for each global of a module

local function define(globals, name)
  local value = core.import(file_of[name])[name]
  if type(value) == "table" and getmetatable(value) == nil then guard(value, name) end
  rawset(globals, name, value)
  return value
end

local OWN_VARIABLE = "this is your own variable, declare it with local before you use it"
local SHORT_NAME_BYTES = 3 -- so short a name resembles others by chance, as "slo" does "set"
local related = {} -- what the help has found for each name; the search is slow, and a scenario may catch the error

local function hint_for(globals, name)
  if name == "cluster" then
    return "a nemesis receives the cluster as its argument: nemesis = function(cluster) ... end"
  end
  if core.contains(selectors, name) then return 'write it in quotes, as in process.kill("leader")' end
  if core.contains(core.operations, name) then return 'write it in quotes, as in { f = "read" }' end
  for _, title in ipairs(libraries) do
    if type(globals[title]) == "table" and type(rawget(globals[title], name)) == "function" then
      return format("did you mean %s.%s?", title, name)
    end
  end
  local nearest = core.nearest(name, names_in(globals)) or core.nearest(name, names_in(file_of))
  local is_typo = nearest and #name > SHORT_NAME_BYTES
  if not is_typo and related[name] == nil then related[name] = core.functions_about(name) or false end
  if not is_typo and related[name] then return format("did you mean %s? If %s", related[name], OWN_VARIABLE) end
  return nearest and format("did you mean '%s'?", nearest) or "if " .. OWN_VARIABLE
end

local function read_missing(globals, name)
  if type(name) ~= "string" then return end
  if file_of[name] then return define(globals, name) end
  if core.contains(refused, name) then
    fail("'%s' cannot be used in a scenario: its result depends on the machine, so runs could not be reproduced", name)
  end
  fail("undeclared global '%s'; %s", name, hint_for(globals, name))
end

local function refuse_write(_, name)
  fail("assignment to undeclared global '%s'; declare it with local", tostring(name))
end

for _, module in ipairs(modules) do
  for _, name in ipairs(module[2]) do
    file_of[name] = module[1]
    if module.preloaded then define(_G, name) end
  end
end
return setmetatable(_G, { __index = read_missing, __newindex = refuse_write, __metatable = false })
