-- Translates a file of experiments into the text of a nemesis, or of a whole scenario. experiments.h has an overview.
local core = ...
local args = core.import("nemesis/arguments.lua")
local document = core.import("harness/script/experiments/document.lua")
local source = core.import("harness/script/experiments/source.lua")
local units = core.import("harness/script/experiments/units.lua")

local CALM = 5 -- seconds before the experiment and after it
local ENDLESS = 60 -- seconds that a run gives to a fault or a schedule without an end
local PERIOD_MAX = 300 -- seconds; a run does not wait longer for the second round of a schedule
local DEFAULT_NODES = 5

local formats = { ["chaos-mesh.org"] = "workflow", ["litmuschaos.io"] = "litmus" }

-- Returns the option `map` with the entries of --set map.
local function read_map(given)
  local map = {}
  if type(given) ~= "table" or given[1] then core.fail('experiment: write map = { ["role=primary"] = "leader" }') end
  for term, who in pairs(given) do map[term] = tostring(who) end
  for entry in param("map", ""):gmatch("[^,]+") do
    local term, who = entry:match("^(.+):(.+)$")
    if not term then
      core.fail("--set map: expected SELECTOR:WHO, as in app=db:all,role=primary:leader, not " .. entry)
    end
    map[term] = who
  end
  return map
end

-- Returns nil for another object of Kubernetes, such as the account that an experiment uses.
local function step_of(root)
  local version = root:get("apiVersion")
  if not version.given then
    root:refuse("this is not an experiment: it has no apiVersion. A Compose file is a --target")
  end
  local group = version:text():match("^[^/]*")
  if not formats[group] then
    if root:get("kind"):text():find("Chaos") then version:choice(formats) end
    return root:get("kind"):note("harrow skips this document, which is not an experiment")
  end

  version:choice { [group .. "/v1alpha1"] = true }
  root:get("metadata"):skip()
  root:get("status"):skip()
  local step = core.import("harness/script/experiments/" .. formats[group] .. ".lua").step_of(root)
  root:refuse_unused()
  return step
end

-- The documents start together, as with `kubectl apply`.
local function translate(name, yaml, map, after)
  if type(after) ~= "number" or not (after >= 0 and after < units.TIME_MAX) then
    core.fail("experiment: after: expected a number of seconds from 0")
  end
  local documents, file = document.read(name, yaml)
  local all = { parallel = true }
  file.map, file.mapped = read_map(map), {}
  for _, root in ipairs(documents) do all[#all + 1] = step_of(root) end
  if not all[1] then core.fail_in(name, 1, "the file has no experiment of Chaos Mesh or Litmus") end

  local notes, unused = document.notes_of(file), {}
  for term in pairs(file.map) do
    if not file.mapped[term] then unused[#unused + 1] = term end
  end
  if unused[1] then
    notes[#notes + 1] = name .. " does not use these keys of the map: " .. table.concat(unused, ", ")
  end
  return { { rest = after }, all[2] and all or all[1], notes = notes }
end

-- Returns the seconds that a run needs for the step. Within a limit, whatever has no end lasts until that limit.
local function length_of(step, is_limited)
  is_limited = is_limited or step.limit
  local endless = is_limited and math.huge or ENDLESS
  local length = step.fault and (step.lasts or endless) or 0
  for _, child in ipairs(step) do
    local part = length_of(child, is_limited)
    length = step.parallel and math.max(length, part) or length + part
  end
  length = (length + (step.rest or 0)) * (step.in_turn and (step.turns or DEFAULT_NODES) or 1)
  if step.every then length = math.max(endless, length + (step.every <= PERIOD_MAX and step.every or 0)) end
  return math.min(length, step.limit or length)
end

-- Each has what the target must support. The first that fits is the default.
local workloads = {
  { "tests", "tests {}" },
  { "read write", "register { rate = 50 }" },
  { "read append", "append { rate = 50 }" },
  { "read add", "counter { rate = 50 }" },
  { "read set-add", "set { rate = 50 }" },
  { "txn", "transactions { rate = 50 }" },
}

local function default_workload()
  for _, row in ipairs(workloads) do
    local fits = true
    for _, need in ipairs(core.words(row[1])) do fits = fits and supports(need) end
    if fits then return row[2] end
  end
end

local function scenario_text(name, yaml, only_printed)
  local step = translate(name, yaml, {}, param("after", CALM))
  local workload = default_workload() or only_printed and "register {} --[[ the target lacks it; replace it ]]"
    or core.fail("harrow has no workload for this target; give it `tests`, or call experiment() in a scenario")
  return ("return {\n  time = %d, min_ops = 1,\n  workload = %s,\n  nemesis = steps %s,\n}\n")
    :format(math.ceil(math.min(length_of(step) + CALM, units.TIME_MAX)), workload, source.step(step, "  "))
end

--| @function experiment(file, options?) -> Nemesis [scenarios/experiments]
--| Runs the [experiments of Chaos Mesh or Litmus](../guides/experiments.md) in a YAML file. Its documents start
--| together.
--|
--| A selector matches the `labels` of services, as do annotations. The labels `app`, `name`, `component`, `service`,
--| `k8s-app`, and `name`, `component` and `instance` of `app.kubernetes.io` also match a service's name. The pod `db-0`
--| is the first node of the service `db`, or node 1 of a target without services.
--|
--| A key of `map` is `LABEL=VALUE`, `namespace=NAME`, or the name of a pod or host. Its value is `"all"`, a service, a
--| node, a role, or `SERVICE/ROLE`. The roles are `leader`, `leaders`, `follower`, `followers`, `minority` and
--| `majority`; harrow finds their nodes each time the fault starts. `--set map=KEY:VALUE,KEY:VALUE` adds entries.
--| A role applies to the services that the rest of the selector matches, and otherwise to the
--| [main service](applications.md#leaders-among-services).
--|
--| A Schedule starts its first round at once, but within a Workflow after one period. A file can have 128 KiB, 64
--| levels of nesting and, with its aliases expanded, 20,000 fields.
--|
--| If you give the file in place of a scenario, `--set after=SECONDS` moves the start. The run ends 5 s after the
--| experiment. One without an end gets 60 s, and a Schedule at least two rounds if its period is at most 5 minutes.
--| `--time` changes that.
--| @arg file string -- a literal path in the scenario's directory or below. As with `require`, a stored run has a copy
--| @option map table<string, string|integer> -- the nodes that selectors stand for
--| @option after seconds = 5 -- when the experiment starts
--| @example nemesis = experiment("kill-leader.yaml", { map = { ["role=leader"] = "leader" }, after = 1 })
local function experiment(file, options)
  options = args.options_of("experiment", options, { map = {}, after = CALM })
  local yaml = type(file) == "string" and core.bundled_file(file)
  if not yaml then
    core.fail("experiment: cannot find " .. tostring(file) .. "; name a .yaml or .yml file in the scenario's directory "
      .. 'or below, in quotes, as in experiment("chaos/delay.yaml")')
  end
  local step = translate(file, yaml, options.map, options.after)
  return core.run_translation(file, "return steps " .. source.step(step, ""))
end

return { experiment = args.strict("experiment", experiment), scenario_text = scenario_text }
