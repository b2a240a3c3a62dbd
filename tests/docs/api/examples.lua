-- Completes each example to a scenario or a target file, and runs it.
local list = require "reports.list"
local program = require "tests.docs.api.program"

local examples = {}

local DEFAULTS = {
  scenarios = { workload = "register { rate = 20 }", time = "12" },
  ["target-files"] = { doc = '"An example."', node = 'function() return { argv = { "true" } } end',
    ready = "function() return true end", open = "function() return {} end",
    operations = "{ read = function() return ok(nil) end, write = function() return ok(nil) end }" },
}
-- harrow refuses a field for membership changes without these three.
local MEMBERSHIP = { "list_members", "add_member", "remove_member", "promote_member" }
-- The fields of target files that take the place of some defaults.
local REPLACES = { client = { "open", "operations" }, services = { "node", "ready" } }

local FIELD_FOR = { Fault = "nemesis = function(cluster) cluster:during(%s, 3) end", Nemesis = "nemesis = %s",
  Workload = "workload = %s", Generator = "clients = 4, workload = %s", Check = "checks = { %s }" }

local function fields_of(entry, code)
  if code:find("^[%w_]+ = ") then return code end
  local field = FIELD_FOR[(entry.returns or ""):match("%w*")]
  if field and load("return " .. code) and not code:find("^cluster:") then return field:format(code) end
  return (entry.scope == "scenarios" and "nemesis = function(cluster)\n%s\nend" or
    "setup = function(cluster)\n%s\nend"):format(code)
end

function examples.complete(entry, code)
  if ("\n" .. code):find("\nreturn {") or entry.scope == "scenarios" and code:find("^return ") then return code end
  local fields, given = fields_of(entry, code), {}
  for name in fields:gsub("%b{}", ""):gmatch("([%w_]+) = ") do given = list.flat { given, { name }, REPLACES[name] } end
  local defaults = list.map(list.without(list.keys(DEFAULTS[entry.scope]), given), function(name)
    return name .. " = " .. DEFAULTS[entry.scope][name] .. ",\n"
  end)
  for _, name in ipairs(entry.group == "member-api" and list.without(MEMBERSHIP, given) or {}) do
    defaults[#defaults + 1] = name .. ' = function() error("unused") end,\n'
  end
  return "return {\n" .. table.concat(defaults) .. fields .. "\n}\n"
end

-- Returns harrow's output if the example fails. Any verdict will do, because an example may show a failure.
local function failure_of(entry, example)
  local text = examples.complete(entry, example.code)
  local output, status
  if entry.scope == "scenarios" and example.target ~= "own" then
    output, status = program.run(text, example.target)
    -- The code of a nemesis cannot set a field of its scenario, so do what harrow advises.
    local field, value = output:match("add `([%w_]+) = (%w+)` to the scenario")
    if field then
      output, status = program.run(text, ("%s --set %s=%s"):format(example.target or "raft", field, value))
    end
  else
    output, status = program.load(entry.scope, text)
  end
  if status > 2 or output:find("file%.lua:%d+:") then return output end
end

-- Examples that name a target may need namespaces and other programs, so `named` selects either them or the others.
function examples.run(api, named, report)
  for _, entry in ipairs(api) do
    for _, example in ipairs(entry.examples) do
      local output = named == (example.target ~= nil and example.target ~= "own") and failure_of(entry, example)
      if output then report(("%s: the example of %s fails: %s"):format(entry.place, entry.name, output:sub(-400))) end
    end
  end
end

return examples
