-- Translates a file of experiments into the text of a nemesis, or of a whole scenario. experiments.h has an overview.
local core = ...
local args = core.import("nemesis/arguments.lua")
local document = core.import("harness/script/experiments/document.lua")
local omissions = core.import("harness/script/experiments/omissions.lua")
local selectors = core.import("harness/script/experiments/selectors.lua")
local source = core.import("harness/script/experiments/source.lua")
local units = core.import("harness/script/experiments/units.lua")

local CALM = 5 -- seconds before the experiment and after it
local ENDLESS = 60 -- seconds that a run gives to a fault or a schedule without an end
local PERIOD_MAX = 300 -- seconds; a run does not wait longer for the next round of a schedule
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

-- Adds the objects of a document to the list. `kubectl get` wraps several in a List.
local function add_objects(objects, root)
  local items = root.type == "map" and root:get("kind"):text(""):find("List$") and root:get("items")
  if not (items and items.given) then return table.insert(objects, root) end
  for _, item in items:each("list") do add_objects(objects, item) end
end

-- Returns nil for another object of Kubernetes, such as the account that an experiment uses.
local function step_of(root, objects)
  local version = root:get("apiVersion")
  if not version.given then
    root:refuse("this is not an experiment: it has no apiVersion. A Compose file is a --target")
  end
  local group = version:text():match("^[^/]*")
  if group == "argoproj.io" and root:get("kind"):text():find("Workflow") then
    return core.import("harness/script/experiments/argo.lua").step_of(root, objects, step_of)
  elseif not formats[group] then
    if root:get("kind"):text():find("Chaos") then version:choice(formats) end
    omissions.check_skipped(root)
    return root:get("kind"):note("harrow skips this document, which is not an experiment")
  end

  version:choice { [group .. "/v1alpha1"] = true }
  root:get("metadata"):skip()
  root:get("status"):skip()
  root.file.namespace = root:get("metadata"):get("namespace")
  local step = core.import("harness/script/experiments/" .. formats[group] .. ".lua").step_of(root, objects)
  root:refuse_unused()
  return step
end

-- The documents start together, as with `kubectl apply`, and a Schedule first fires after one period. The run skips
-- the time before the earliest fault.
local function start_together(steps, notes)
  local earliest = math.huge
  for _, step in ipairs(steps) do earliest = math.min(earliest, step.every or 0) end
  for i, step in ipairs(steps) do
    local delay = (step.every or 0) - earliest
    if delay > PERIOD_MAX then
      notes[#notes + 1] = ("the first round of a Schedule starts after %d s instead of %d s"):format(PERIOD_MAX, delay)
    end
    if delay > 0 then steps[i] = { { rest = math.min(delay, PERIOD_MAX) }, step } end
  end
  steps.parallel = true
  return steps[2] and steps or steps[1]
end

local function translate(name, yaml, options)
  local after = options.after
  if type(after) ~= "number" or not (after >= 0 and after < units.TIME_MAX) then
    core.fail("experiment: after: expected a number of seconds from 0")
  end
  local documents, file = document.read(name, yaml)
  local objects, steps = {}, {}
  selectors.prepare(file, read_map(options.map))
  omissions.prepare(file, options.without)
  for _, root in ipairs(documents) do root:attempt(add_objects, objects, root) end
  for _, root in ipairs(objects) do steps[#steps + 1] = root:attempt(step_of, root, objects) end
  document.stop_if_refused(file, selectors.advice(file))
  if not steps[1] then
    local kinds = {}
    for _, root in ipairs(objects) do
      local kind = root:get("kind").value .. " of " .. root:get("apiVersion").value
      if not core.contains(kinds, kind) then kinds[#kinds + 1] = kind end
    end
    core.fail_in(name, 1, "the file has no experiment of Chaos Mesh, and no ChaosEngine of Litmus"
      .. (kinds[1] and "; it has: " .. table.concat(kinds, ", ") or ""))
  end

  local notes, unused = document.notes_of(file), {}
  for term in pairs(file.map) do
    if not file.mapped[term] then unused[#unused + 1] = term end
  end
  if unused[1] then
    notes[#notes + 1] = name .. " does not use these keys of the map: " .. table.concat(unused, ", ")
  end
  local omitted = omissions.of(file, notes)
  return { { rest = after }, start_together(steps, notes), notes = notes, omitted = omitted,
    pods = next(file.pods) and source.map(file.pods) }
end

-- Returns the most seconds that a run needs for the step. Within a limit, whatever has no end lasts until that limit.
local function length_of(step, is_limited)
  is_limited = is_limited or step.limit
  local endless = is_limited and math.huge or ENDLESS
  local length = step.fault and (step.lasts or endless) or 0
  for _, child in ipairs(step) do
    local part = length_of(child, is_limited)
    length = step.parallel and math.max(length, part) or length + part
  end

  length = length + (type(step.rest) == "table" and step.rest[2] or step.rest or 0) + (step.await_ready or 0)
  local turns, repeats = step.in_turn and (step.turns or DEFAULT_NODES) or 1, step.repeats_for or 0
  length = step.same_nodes and (length + repeats) * turns or length * turns + repeats
  length = length + (step.probe_time or 0)
  if step.every then length = math.max(endless, length + (step.every <= PERIOD_MAX and step.every or 0)) end
  return math.min(length, step.limit or length)
end

-- Returns the highest value of the key in the step and in those within it, or 0.
local function highest(step, key)
  local value = step[key] or 0
  for _, child in ipairs(step) do value = math.max(value, highest(child, key)) end
  return value
end

-- Each has what the target must support. The first that fits is the default.
local workloads = {
  { "tests", "tests {}" },
  { "read write", "register { rate = 50 }" },
  { "read append", "append { rate = 50 }" },
  { "read add", "counter { rate = 50 }" },
  { "read set-add", "set { rate = 50 }" },
  { "txn:r txn:append", "transactions { rate = 50 }" },
  { "txn:r txn:w", "transactions { rate = 50, lists = false }" },
}

local function default_workload()
  for _, row in ipairs(workloads) do
    local fits = true
    for _, need in ipairs(core.words(row[1])) do fits = fits and supports(need) end
    if fits then return row[2] end
  end
end

local function scenario_text(name, yaml, only_printed)
  local step = translate(name, yaml, { map = {}, without = {}, after = param("after", CALM) })
  local workload = default_workload() or only_printed and "register {} --[[ the target lacks it; replace it ]]"
    or core.fail("harrow has no workload for this target; give it `tests`, or call experiment() in a scenario")
  local time = math.ceil(math.min(length_of(step) + highest(step, "lingers") + CALM, units.TIME_MAX))
  if highest(step, "await_ready") + highest(step, "probe_time") > 0 then -- the nodes decide how long it takes
    step[#step + 1] = { rest = CALM, ends_run = true }
  end
  return ("return {\n  time = %d, min_ops = 1,\n  workload = %s,\n  nemesis = steps %s,\n}\n")
    :format(time, workload, source.step(step, "  "))
end

--| @function experiment(file, options?) -> Nemesis [scenarios/experiments]
--| Runs the [experiments of Chaos Mesh or Litmus](../guides/experiments.md) in a YAML or JSON file. Its documents, or
--| the items of its List, start together.
--|
--| A selector matches the `labels` of services, as do annotations. The labels `app`, `name`, `component`, `service`,
--| `k8s-app`, and `name`, `component` and `instance` of `app.kubernetes.io` also match a service's name. The pod `db-0`
--| is the first node of the service `db`, or node 1 of a target without services. Each pod in a list needs a node of
--| its own.
--|
--| If services have `namespace` or `from_zero`, they describe pods. A name then matches only if no service has the
--| label with that value, and never in Kubernetes manifests. Namespaces select, and default to that of the experiment.
--| A service without one is in all.
--|
--| A key of `map` is `LABEL=VALUE`, `namespace=NAME`, or the name of a pod or host. Its value is `"all"`, a service, a
--| node, a role, or `SERVICE/ROLE`. The roles are `leader`, `leaders`, `follower`, `followers`, `minority` and
--| `majority`; harrow finds their nodes each time the fault starts. `--set map=KEY:VALUE,KEY:VALUE` adds entries,
--| and you can repeat it.
--| A role applies to the services that the rest of the selector matches, and otherwise to the
--| [main service](applications.md#leaders-among-services).
--|
--| A Schedule first fires after one period, but harrow skips the time before the file's earliest fault. A file can have
--| 128 KiB, 64 levels of nesting and, with its aliases expanded, 40,000 fields and 16 MiB.
--|
--| If you give the file in place of a scenario, `--set after=SECONDS` moves the start. The run ends 5 s after the
--| experiment. One without an end gets 60 s, and a Schedule at least two rounds if its period is at most 5 minutes.
--| `--time` changes that. With Litmus's kills and probes, which wait for the pods, `--time` is only an upper limit.
--| @arg file string -- a literal path in the scenario's directory or below. As with `require`, a stored run has a copy
--| @option map table<string, string|integer> -- the nodes that selectors stand for
--| @option without string[] -- the probes, steps of Argo and other objects to leave out, by name.
--|   `--set without=NAME,NAME` adds to them
--| @option after seconds = 5 -- when the experiment starts
--| @example nemesis = experiment("kill-leader.yaml", { map = { ["role=leader"] = "leader" }, after = 1 })
local function experiment(file, options)
  options = args.options_of("experiment", options, { map = {}, without = {}, after = CALM })
  local yaml = type(file) == "string" and core.bundled_file(file)
  if not yaml then
    core.fail("experiment: cannot find " .. tostring(file) .. "; name a YAML or JSON file in the scenario's directory "
      .. 'or below, in quotes, as in experiment("chaos/delay.yaml")')
  end
  local step = translate(file, yaml, options)
  return core.run_translation(file, "return steps " .. source.step(step, ""))
end

return { experiment = args.strict("experiment", experiment), scenario_text = scenario_text }
