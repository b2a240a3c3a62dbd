-- anything {}: the hunt's faults as the nemesis of a written scenario.
--
-- The faults depend on the scenario's nodes, time and settings, so anything {} only returns a placeholder. Once the
-- file has returned its table, the loader calls draw(), runs the call of drawn_faults {} that this writes, and calls
-- apply(). `harrow draw` and shrinking put that same call before the scenario's text, which then draws nothing.
local core = ...
local args = core.import("nemesis/arguments.lua")

local options -- of anything {}
local result -- the argument of drawn_faults {}

local MISPLACED = "anything {} must be the scenario's nemesis, or an element of that list: nemesis = anything {}"
local function placeholder() core.fail(MISPLACED) end

-- Returns a list of names in the form of --set.
local function names_of(option, value)
  if value == nil or type(value) == "string" then return value end
  local is_list = type(value) == "table" and #value > 0
  for _, name in pairs(is_list and value or {}) do is_list = is_list and type(name) == "string" end
  if not is_list then
    core.fail(('anything: %s must be a list of names, as in { "a", "b" } or { "-a" }'):format(option),
      options.written, option)
  end
  return table.concat(value, ",")
end

--| @function anything(options?) -> Nemesis [faults/generated-faults]
--| Generates a few nemeses from the seed, using the faults that the target supports.
--|
--| A scenario can use `anything` only once: as its `nemesis`, or in its list of nemeses.
--|
--| You can override each option on the command line: `--set faults=kill,cut`, `--set services=app` or
--| `--set outlast=20`. If you give only exclusions, as in `--set faults=-kill`, harrow uses the scenario's own list
--| without the excluded names.
--|
--| As in [any hunt](hunts.md#what-a-hunt-generates), `--set power=false` turns off power losses, and
--| `--set known_bugs=avoid` avoids the faults that trigger known bugs of real systems. On a target without services,
--| `--set upkeep=false` turns off maintenance tasks such as compaction.
--|
--| harrow chooses the faults and their timing to suit the scenario's cluster size, length, target settings and election
--| timeout. If the scenario does not set `time` or `settle` (the time allowed for recovery), harrow chooses them too.
--| It also lowers the default of `min_ops`, the number of operations that must succeed, from 500 to 1.
--|
--| `anything {}` generates no membership changes and no operator procedures, such as rolling restarts. To get them, add
--| a second nemesis, as in `nemesis = { anything {}, churn {} }`. Its episodes never pause your workload, or end the
--| run early.
--|
--| A generated fault may hit a link or disk that your workload never uses. The `faults` check reports this fault as
--| "left out", and the run can still be valid. The verdict is unknown only if none of the faults had an effect.
--|
--| Without `outlast`, harrow guesses the length of a lease. If the scenario sets its own `time`, the guessed lease is
--| at least 13 seconds shorter than the run.
--| @option faults string|string[] = all -- the faults to choose from, among those [of a
--|   cluster](hunts.md#what-a-hunt-generates) or [of services](hunts.md#faults-of-services). A minus sign
--|   excludes a fault, as in `"-kill"`
--| @option services string|string[] = all -- the services whose nodes get faults. `"-db"` excludes that service, but
--|   links from other services to it can still fail
--| @option outlast seconds = varies with the seed -- for a target with services: the length of the
--|   [lease](hunts.md#faults-that-outlast-a-lease) that a fault must outlast. With 0, all faults are short
--| @example anything { faults = { "kill", "cut" } }
local function anything(written)
  if type(written) == "table" and getmetatable(written) then core.fail(MISPLACED) end -- it was called as a nemesis
  if options then core.fail("anything {} can be used only once; it generates several nemeses") end
  core.uses_anything()
  options = args.options_of("anything", written, { faults = args.none, services = args.none, outlast = args.none },
    'anything { faults = { "kill", "cut" } }')
  options.written = written
  options.faults, options.services = names_of("faults", options.faults), names_of("services", options.services)
  if options.outlast ~= nil and type(options.outlast) ~= "number" then
    core.fail("anything: outlast must be a number of seconds", written, "outlast")
  end
  return placeholder
end

--| @function drawn_faults(options)
--| Makes `anything {}` use the given nemeses instead of generating its own. `harrow draw` and shrinking put this call
--| at the top of a scenario.
--| @option nemesis Nemesis[] = {} -- the nemeses
--| @option time seconds -- the default for the scenario's `time`
--| @option settle seconds -- the default for the scenario's `settle`
--| @example drawn_faults { time = 10, nemesis = { every { fault = process.kill("leader") } } }
--| return { workload = register {}, nemesis = anything {} }
local function drawn_faults(fields)
  core.uses_anything()
  result = args.options_of("drawn_faults", fields, { time = args.none, settle = args.none, nemesis = {} })
  if type(result.nemesis) ~= "table" then core.fail("drawn_faults: nemesis must be a list") end
end

-- Returns the scenario's other nemeses, or nil if it does not list anything {}.
local function written_nemeses(scenario)
  local list = type(scenario.nemesis) == "table" and scenario.nemesis or { scenario.nemesis }
  return core.contains(list, placeholder) and core.without(list, placeholder) or nil
end

-- The loader reports a field with a wrong value later, so the draw only has to get past it.
local function positive(value) return type(value) == "number" and value > 0 and value < 1e6 and value or nil end

-- Returns the source text of the faults and the seed's choices, or nothing if there is nothing to draw.
local function draw(scenario, default_nodes, default_timeout)
  if result or not written_nemeses(scenario) then return end
  use_settings(type(scenario.settings) == "table" and scenario.settings or {})
  local d, fixed_time = core.import("harness/script/draw/draw.lua").new(options), positive(scenario.time)
  d:look_at_target()
  local cluster = type(scenario.cluster) == "table" and scenario.cluster or {}
  local nodes = math.tointeger(positive(scenario.nodes) or default_nodes) or default_nodes
  local timeout = positive(cluster.election_timeout) or d.bundled and default_timeout or d.stated_timeout(d.stated)

  local nemeses, time, settle
  if d.stated.services then
    local services = core.import("harness/script/draw/services.lua")
    nemeses, time, settle = services.choose_faults(d, fixed_time, core.is_sparse(scenario.workload))
  elseif options.services or options.outlast then
    core.fail("anything: `services` and `outlast` need a target with services", options.written,
      options.services and "services" or "outlast")
  elseif supports "maelstrom" and not d.bundled then
    nemeses, time = core.import("harness/script/draw/node_programs.lua").faults(nodes, fixed_time, options.faults)
  else
    nemeses, time = core.import("harness/script/draw/scenario.lua").faults(d, { nodes = nodes, timeout = timeout },
      fixed_time)
  end
  settle = positive(scenario.settle) or math.min(settle or d.settle_time(timeout, time, d.stated.recovery), 86400)
  local data = core.import("harness/script/draw/data.lua")
  return data.print(data.calls().drawn_faults { time = time, settle = settle, nemesis = nemeses }), d.choices
end

-- Puts the drawn nemeses at the end of the scenario's list, and returns their number. A shrunk scenario has replaced
-- that list, but still needs the defaults.
local function apply(scenario)
  if not result then return 0 end
  for field, default in pairs { time = result.time, settle = result.settle, min_ops = 1 } do
    if scenario[field] == nil then scenario[field] = default end
  end
  local list = written_nemeses(scenario)
  if not list then return 0 end
  scenario.nemesis = table.move(result.nemesis, 1, #result.nemesis, #list + 1, list)
  return #result.nemesis
end

return { anything = args.strict("anything", anything), drawn_faults = drawn_faults, draw = draw, apply = apply }
