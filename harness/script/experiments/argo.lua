-- Translates a Workflow or CronWorkflow of Argo into a step. Litmus's hub and ChaosCenter save experiments in this
-- form: each ChaosEngine is a text in a template, whose container applies it and waits for its end. harrow runs no
-- container of a workflow. It runs those engines in the order of the steps, and knows which other steps it can skip.
local core = ...
local yaml = core.import("base/lua/yaml.lua")
local omissions = core.import("harness/script/experiments/omissions.lua")
local units = core.import("harness/script/experiments/units.lua")

local STEPS_MAX, DEPTH_MAX = 200, 20 -- as for the workflows of Chaos Mesh
local TEXT_BYTES_MAX = 256 << 10 -- of all texts, with their parameters filled in
local PERIOD_MAX = 300 -- seconds; a run does not wait longer for the next round
local INPUTS = "inputs.parameters."
local UNSUPPORTED = { when = "conditions", withItems = "loops", withParam = "loops", withSequence = "loops",
  templateRef = "templates of other files", inline = "inline templates", dag = "graphs of tasks" }

-- Returns the fields whose texts are objects of Litmus.
local function texts_of(template)
  local resource = template:get("resource")
  local texts = { resource:get("action"):text("") ~= "delete" and resource:get("manifest") }
  for _, artifact in template:get("inputs"):get("artifacts"):each("list") do
    texts[#texts + 1] = artifact:get("raw"):get("data")
  end
  local found = {}
  for _, text in ipairs(texts) do
    if text and text:text(""):find("litmuschaos.io/v1alpha1", 1, true) then found[#found + 1] = text end
  end
  return found
end

local function has_engine(text) return text:text():find("kind[\"']?: *[\"']?ChaosEngine") end

local function engine_lines(spec)
  local lines = {}
  for _, template in spec:get("templates"):each("list") do
    for _, text in ipairs(texts_of(template)) do lines[#lines + 1] = has_engine(text) and text.line or nil end
  end
  return lines
end

local function refuse_form(field, spec, what)
  local lines = engine_lines(spec)
  field:refuse("harrow does not run %s in a workflow of Argo; save the ChaosEngine below line %s as a file of its own, "
    .. "fill in its {{parameters}}, and run that", what, table.concat(lines, " or ", 1, math.min(#lines, 5)))
end

local function check_form(field, spec)
  for key, what in pairs(UNSUPPORTED) do
    if field:get(key).given then refuse_form(field:get(key), spec, what) end
  end
end

-- Returns the text with the `values` in place of their {{names}}. Other templates, such as those of probes, stay.
local function fill(field, values, workflow)
  local function count(text)
    workflow.bytes = workflow.bytes + #text
    if workflow.bytes > TEXT_BYTES_MAX then
      field:refuse("with their parameters, the texts of a workflow can have at most %d bytes", TEXT_BYTES_MAX)
    end
    return text
  end
  return (count(field:text()):gsub("{{%s*(%l+%.[%w_.-]+)%s*}}", function(name)
    local value = values[name] or workflow.values[name]
    if value then return count(value) end
    if name == "workflow.parameters.adminModeNamespace" then -- where Litmus itself is installed
      field:note("{{%s}} has no value, so harrow takes litmus", name)
      return "litmus"
    end
    if name:find("^workflow%.%w+$") or name == "pod.name" then return "harrow" end -- as for the uid in a label
    field:refuse("{{%s}} has no value; give the parameter a `value`, or write the value here", name)
  end))
end

-- Returns the values of the field's parameters, by their names in templates. They can use the `outer` values.
local function values_of(field, prefix, outer, workflow)
  local values = {}
  for _, parameter in field:get("parameters"):each("list") do
    local value = parameter:get("value").given and parameter:get("value") or parameter:get("default")
    if value.given then values[prefix .. parameter:get("name"):text()] = fill(value, outer, workflow) end
  end
  return values
end

-- The text begins on the line after its key.
local function documents_in(field, text)
  local events, problem = core.yaml_events(text)
  if not events then field:refuse("cannot read the YAML in this text: %s", problem) end
  for _, event in ipairs(events) do event.line = event.line and field.line + event.line end
  return yaml.documents_of(field, events)
end

-- Whether the container only installs experiments, or removes what Litmus leaves behind.
local function only_keeps_house(container)
  local words = container:get("command"):texts()
  table.move(container:get("args"):texts(), 1, #container:get("args"), #words + 1, words)
  local script = table.concat(words, " "):gsub("^%S*sh %-c ", ""):gsub("{{.-}}", "x")
  for command in script:gmatch("[^;&|\n]+") do
    if not (command:find("^%s*kubectl%s+delete%s+chaos") or command:find("^%s*sleep%s+%d+%s*$")
      or command:find("^%s*kubectl%s+apply%s+%-f%s+\"?https://hub%.litmuschaos%.io/") or not command:find("%S")) then
      return false
    end
  end
  return script:find("kubectl") ~= nil
end

local function leaf_step(workflow, template, name, values)
  local step, texts, container = { parallel = true }, texts_of(template), template:get("container")
  for _, text in ipairs(texts) do
    local documents = documents_in(text, fill(text, values, workflow))
    for _, document in ipairs(documents) do table.insert(workflow.objects, 1, document) end -- the latest one counts
    for _, document in ipairs(documents) do
      step[#step + 1] = document:attempt(workflow.step_of, document, workflow.objects)
    end
    if text.has_problem and workflow.has_several then
      name:problem("to run the rest without this step, use --set without=%s", name:text())
    end
  end
  if texts[1] then return step[2] and step or step[1] end

  if container:get("image"):text(""):find("litmus-app-deployer", 1, true) then
    name:note("harrow skips the steps that install or remove an application or its load, and runs the target")
  elseif not only_keeps_house(container) then
    omissions.add(name, "harrow does not run the step " .. name:text() .. ", which has no ChaosEngine", name:text())
  end
end

local function wait_step(workflow, suspend, values)
  local duration = suspend:get("duration")
  if not duration.given then return suspend:note("harrow resumes the workflow at once") end
  local text = duration.value
  duration.value = fill(duration, values, workflow):gsub("^%d+$", "%0s")
  local seconds = units.duration(duration)
  duration.value = text
  return { rest = seconds }
end

-- Returns the step of the template that the field `reference` names, or nil if that has nothing to run.
local function expand(workflow, reference, name, arguments, depth)
  local template = workflow.templates[reference:text()]
  if not template then reference:refuse("there is no template '%s'", reference:text()) end
  workflow.steps = workflow.steps + 1
  if depth > DEPTH_MAX then reference:refuse("a template contains itself, or there are over %d levels", DEPTH_MAX) end
  if workflow.steps > STEPS_MAX then reference:refuse("a workflow can have at most %d steps", STEPS_MAX) end
  if omissions.is_left_out(name, name:text()) then return end
  check_form(template, workflow.spec)

  local values = values_of(template:get("inputs"), INPUTS, {}, workflow)
  for key, value in pairs(arguments) do values[key] = value end
  if template:get("suspend").given then return wait_step(workflow, template:get("suspend"), values) end
  if not template:get("steps").given then return leaf_step(workflow, template, name, values) end

  local sequence = {}
  for _, group in template:get("steps"):each("list") do
    local together = { parallel = true }
    for _, item in group:each("list") do
      check_form(item, workflow.spec)
      local passed = values_of(item:get("arguments"), INPUTS, values, workflow)
      together[#together + 1] = expand(workflow, item:get("template"), item:get("name"), passed, depth + 1)
    end
    sequence[#sequence + 1] = together[2] and together or together[1]
  end
  return sequence[2] and sequence or sequence[1]
end

local function repeated(step, spec)
  local schedule = spec:get("schedule").given and spec:get("schedule") or spec:get("schedules")[1]
  local period = units.period(schedule or spec:get("schedule"))
  if period > PERIOD_MAX then
    schedule:note("harrow runs the workflow once, because its rounds are more than %d s apart", PERIOD_MAX)
    return step
  end
  if spec:get("schedules")[2] then omissions.add(spec:get("schedules"), "harrow follows only the first schedule") end
  if spec:get("concurrencyPolicy"):text("") ~= "Forbid" then schedule:note("a round waits for the previous one") end
  return { step, every = period }
end

-- Returns nil if the workflow has no engine. translate(document, objects) returns the step of a document within it.
local function step_of(root, objects, translate)
  local is_cron = root:get("kind"):text() == "CronWorkflow"
  local spec = is_cron and root:get("spec"):get("workflowSpec") or root:get("spec")
  if not engine_lines(spec)[1] then
    return omissions.add(root:get("kind"), "harrow does not run this workflow, which has no ChaosEngine; remove it")
  end
  local entry, exit = spec:get("entrypoint"), spec:get("onExit")
  if not entry.given then refuse_form(spec, spec, "templates without an `entrypoint`") end

  local workflow = { spec = spec, templates = {}, values = {}, steps = 0, bytes = 0, step_of = translate,
    objects = table.move(objects, 1, #objects, 1, {}), has_several = engine_lines(spec)[2] ~= nil }
  workflow.values["workflow.namespace"] = root:get("metadata"):get("namespace"):text("default")
  for name, value in pairs(values_of(spec:get("arguments"), "workflow.parameters.", {}, workflow)) do
    workflow.values[name] = value
  end
  for _, template in spec:get("templates"):each("list") do
    workflow.templates[template:get("name"):text()] = template
  end

  local step = { (expand(workflow, entry, entry, values_of(spec:get("arguments"), INPUTS, {}, workflow), 1)) }
  step[#step + 1] = exit.given and expand(workflow, exit, exit, {}, 1) or nil
  if not step[1] then root:refuse("none of its steps runs a ChaosEngine") end
  step = step[2] and step or step[1]
  return is_cron and repeated(step, root:get("spec")) or step
end

return { step_of = step_of }
